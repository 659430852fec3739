package inbox

// formerQuota is the size of a mailbox in a cluster whose directory names none.
const formerQuota = 32 << 20
