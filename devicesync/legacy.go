package devicesync

// blockedEver is the From of blocks from earlier versions, which stored none. It deletes no existing messages.
const blockedEver = 1
