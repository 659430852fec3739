package model

import (
	"context"
	"strings"
)

// An action is a command of the script language. It has either operate or control.
type action struct {
	name   string
	params []param
	class  string // selects it for random histories
	weight int    // its relative frequency in them; 0: only in scripts

	// operate calls the client as a user would. It may fail, and is watched for hangs.
	operate func(context.Context, *model, *call) error
	// control acts on the test's world, and ends the test if it cannot.
	control func(*model, *call)
}

func (a *action) usage() string {
	var names []string
	for _, p := range a.params {
		names = append(names, p.name)
	}
	return strings.Join(names, " ")
}

func operation(name, class string, weight int, f func(context.Context, *model, *call) error, p ...param) *action {
	return &action{name: name, class: class, weight: weight, operate: f, params: p}
}

func control(name, class string, weight int, f func(*model, *call), p ...param) *action {
	return &action{name: name, class: class, weight: weight, control: f, params: p}
}

// The classes of actions.
const (
	scriptsOnly   = ""
	classMessages = "messages"
	classChanges  = "changes"
	classSettings = "settings"
	classContacts = "contacts"
	classTimers   = "timers"
	classGroups   = "groups"  // creating and changing them
	classMembers  = "members" // adding, removing and leaving
	classLink     = "link"
	classRevoke   = "revoke"
	classRecover  = "recover"
	classNames    = "usernames"
	classOffline  = "offline"
	classNodes    = "nodes"
	classDays     = "days"
	classMonths   = "months"
	classAbsence  = "absence"
	classClocks   = "clocks"
	classHabits   = "habits"
	classRestores = "restores"
)

var actions = []*action{
	operation("account", scriptsOnly, 0, createAccount, newAccount),
	operation("contacts", scriptsOnly, 0, makeContacts, anyDevice, foreignDevice),

	operation("send", classMessages, 44, sendText, anyDevice, anyPeer, newLabel),
	operation("file", classMessages, 4, sendFile, anyDevice, anyPeer, newLabel),
	operation("poll", classMessages, 4, sendPoll, anyDevice, anyPeer, newLabel, oneOf("single", "multiple")),
	operation("free", scriptsOnly, 0, freeFiles, anyDevice, anyPeer),
	operation("reply", classMessages, 4, sendReply, anyDevice, shownMessage, newLabel),
	operation("mention-all", classMessages, 1, sendToAll, anyDevice, anyPeer, newLabel),
	operation("forward", classMessages, 2, forward, anyDevice, fileMessage, anyPeer, newLabel),
	operation("schedule", classMessages, 3, schedule, anyDevice, anyPeer, newLabel, duration("20s", "2m", "20h")),
	operation("unschedule", classMessages, 1, unschedule, anyDevice, scheduledMessage),
	operation("resend", classMessages, 1, resend, anyDevice, unsentMessage),

	operation("edit", classChanges, 7, edit, anyDevice, ownMessage, anyText),
	operation("react", classChanges, 6, react, anyDevice, shownMessage),
	operation("unreact", classChanges, 3, unreact, anyDevice, shownMessage),
	operation("vote", classChanges, 12, vote, anyDevice, openPoll, oneOf("1", "2", "3", "13", "none")),
	operation("close-poll", classChanges, 3, closePoll, anyDevice, ownPoll),
	operation("pin", classChanges, 3, pin, anyDevice, shownMessage),
	operation("unpin", classChanges, 1, unpin, anyDevice, shownMessage),
	operation("delete", classChanges, 3, deleteMessage, anyDevice, shownMessage),
	operation("unsend", classChanges, 3, deleteForEveryone, anyDevice, ownMessage),
	operation("clear", classChanges, 2, clearConversation, anyDevice, anyPeer),
	operation("read", classChanges, 6, markRead, anyDevice, anyPeer),

	operation("draft", classSettings, 3, setDraft, anyDevice, anyPeer, anyText),
	operation("mark", classSettings, 3, markConversation, anyDevice, anyPeer, oneOf(sortedKeys(marks)...)),
	operation("rename", classSettings, 2, rename, anyDevice, anyText),
	operation("set", classSettings, 2, changeSetting, anyDevice, oneOf(randomSettings()...), onOrOff),
	operation("quiet", scriptsOnly, 0, setQuiet, anyDevice, onOrOff),
	operation("timer", classTimers, 2, setTimer, anyDevice, anyPeer, duration("0s", "30s", "2d"),
		oneOf("sent", "read")),

	operation("contact", classContacts, 2, addContact, anyDevice, otherAccount),
	operation("nick", classContacts, 2, setNick, anyDevice, otherAccount, anyText),
	operation("uncontact", classContacts, 1, removeContact, anyDevice, otherAccount),
	operation("accept", classContacts, 3, acceptRequest, anyDevice, requester),
	operation("decline", classContacts, 2, declineRequest, anyDevice, requester),
	operation("block", classContacts, 1, block, anyDevice, otherAccount),
	operation("unblock", classContacts, 6, unblock, anyDevice, blockedAccount),

	operation("group", classGroups, 2, createGroup, onlineDevice, newGroup, oneOf(sortedKeys(forms)...)),
	operation("role", classGroups, 4, setRole, onlineDevice, ownedGroup, groupMember,
		oneOf("admin", "admin", "moderator", "member")),
	operation("rekey", classGroups, 1, rekey, onlineDevice, ownedGroup),
	operation("clear-mailbox", classGroups, 1, clearMailbox, onlineDevice, ownedGroup),
	operation("take-over", classGroups, 12, takeOver, onlineDevice, abandonedGroup),
	operation("title", classGroups, 2, renameGroup, onlineDevice, ownedGroup, anyText),
	operation("posting", classGroups, 2, setPosting, onlineDevice, ownedGroup, oneOf("admins", "all", "all")),
	operation("add", classMembers, 12, addMember, onlineDevice, ownedGroup, nonMember, historyDays),
	operation("remove", classMembers, 5, removeMember, onlineDevice, ownedGroup, groupMember),
	operation("leave", classMembers, 2, leaveGroup, onlineDevice, joinedGroup),
	operation("publish", classMembers, 3, publishLink, onlineDevice, ownedGroup, historyDays),
	operation("unpublish", classMembers, 1, revokeLinks, onlineDevice, ownedGroup),
	operation("join", classMembers, 8, joinByLink, onlineDevice, linkedGroup),
	operation("enter", classMembers, 12, acceptInvitation, anyDevice, invitingGroup),
	operation("refuse", classMembers, 1, declineInvitation, anyDevice, openGroup),
	operation("approve", classMembers, 12, approveMember, onlineDevice, ownedGroup, heldAccount),
	operation("approve-history", classMembers, 4, approveMember, onlineDevice, ownedGroup, heldAccount, historyDays),

	operation("link", classLink, 5, linkDevice, onlineDevice, newDevice,
		oneOf("history", "history", "history", "no-history")),
	operation("sync", scriptsOnly, 0, synchronize, onlineDevice),
	operation("history", scriptsOnly, 0, sendHistory, anyDevice, sibling),
	operation("relink", scriptsOnly, 0, relinkDevice, onlineDevice, sibling, newDevice),
	operation("revoke", classRevoke, 3, revokeDevice, onlineDevice, sibling),
	operation("expel", scriptsOnly, 0, revokeLostDevice, onlineDevice, sibling),
	operation("return", scriptsOnly, 0, restoreOnFormerDevice, anyDevice, newDevice),
	operation("answer", scriptsOnly, 0, answerReview, anyDevice, oneOf("only-me", "intruder")),
	operation("thief-rotate", classRevoke, 4, rotateAsThief, stolenDevice, otherAccount),
	operation("thief-branch", scriptsOnly, 0, claimBranchAsThief, stolenDevice, otherAccount),
	operation("thief-write", classRevoke, 12, writeAsThief, powerlessDevice, trustingAccount),
	operation("recover", classRecover, 1, recoverAccount, reachableAccount, newDevice),
	operation("back-up", classRecover, 4, backUpHistory, onlineDevice),
	operation("back-up-on", scriptsOnly, 0, turnBackupOn, onlineDevice),
	operation("backed-up", scriptsOnly, 0, relyOnBackup, onlineDevice),
	operation("back-up-off", classRecover, 1, eraseBackup, onlineDevice),
	operation("resend-all", classRecover, 6, resendStranded, anyDevice, strandedAccount),
	operation("verify", classRecover, 1, verifyContact, onlineDevice, otherAccount),
	operation("delete-account", classRecover, 1, deleteAccount, departingDevice),

	operation("claim", classNames, 3, claimUsername, onlineDevice, username),
	operation("release", classNames, 1, releaseUsername, onlineDevice, username),
	operation("transfer", classNames, 1, transferUsername, onlineDevice, username, otherAccount),

	operation("steward", scriptsOnly, 0, closeCluster, onlineDevice),
	operation("suspend", scriptsOnly, 0, suspendUser, onlineDevice, foreignDevice),
	operation("readmit", scriptsOnly, 0, readmitUser, onlineDevice, foreignDevice),

	control("off", classOffline, 10, turnOff, onlineDevice),
	control("cut", classOffline, 3, cutOff, onlineDevice),
	control("on", classOffline, 16, turnOn, offlineDevice),
	control("habit", classHabits, 8, setHabit, anyDevice, oneOf(habitCommands, habitCommands, habitGlances, habitGlances, habitRuns)),
	control("abandon", classAbsence, 1, abandonDevice, spareDevice),
	control("vanish", classAbsence, 1, abandonAccount, spareAccount),
	control("clock", classClocks, 3, setClock, anyDevice, duration("3h", "-3h", "365d", "-365d")),
	control("clock", classClocks, 9, setClock, skewedDevice, duration("0s")),
	control("node-clock", scriptsOnly, 0, setNodeClock, healthyNode, duration()),
	control("age", scriptsOnly, 0, age),
	control("crash", classNodes, 3, crashNode, healthyNode),
	control("isolate", classNodes, 1, isolateNode, healthyNode),
	control("throttle", classNodes, 1, throttleNode, healthyNode),
	control("split", classNodes, 1, splitNetwork, healthyNode, onlineDevice),
	control("mend", classNodes, 24, mendCluster, faultyCluster),
	control("relabel", classNodes, 1, relabelNodes, healthyNode),
	control("grow", classNodes, 1, growCluster, smallCluster),
	control("shrink", classNodes, 1, shrinkCluster, spareNode),
	control("lose", classNodes, 1, loseNode, spareNode),
	control("lose-others", classNodes, 1, loseOtherNodes, fullCopy),
	control("damage", classNodes, 1, damageDisk, healthyNode, oneOf(sortedKeys(repairable)...)),
	control("lose-segments", classNodes, 1, loseSegments, spareNode),
	control("sleep", scriptsOnly, 0, sleep, duration()),
	control("downtime", classDays, 4, passDowntime, duration("7h", "20h", "30h", "3d")),
	control("downtime", classMonths, 1, passDowntime, duration("10d", "15d", "31d", "100d")),
	control("uptime", classMonths, 1, passDowntime, duration("2d", "6d")),
	control("keep-days", scriptsOnly, 0, setKeepDays, param{"DAYS", parseNumber, always()}),
	control("file-days", scriptsOnly, 0, setFileDays, param{"DAYS", parseNumber, always()}),
	control("expire-files", scriptsOnly, 0, expireFiles),
	control("backup", classRestores, 4, takeBackup, backupKind),
	control("restore", classRestores, 3, restoreBackup, savedBackup),
	control("destroy", classRestores, 2, destroySegments, singleNode),
	operation("send-anyway", classRestores, 4, sendAnyway, anyDevice, heldGroup),
	operation("keep-claimed", classRestores, 4, keepClaimed, onlineDevice, ownedGroup, claimedAccount),
	control("continue", classRestores, 1, continueCluster, singleNode),
	control("reckless", scriptsOnly, 0, ignoreWarnings, anyDevice),
	operation("reinstate", scriptsOnly, 0, reinstateAccount, anyDevice),
	operation("heed", scriptsOnly, 0, reinstateIfBehind, anyDevice),

	control("check", scriptsOnly, 0, check),
	control("show", scriptsOnly, 0, show, anyDevice),
	control("expect has", scriptsOnly, 0, expectHas, anyDevice, shownMessage),
	control("expect opens", scriptsOnly, 0, expectOpens, anyDevice, shownMessage),
	control("expect lacks", scriptsOnly, 0, expectLacks, anyDevice, shownMessage),
	control("expect folded", scriptsOnly, 0, expectFolded, anyDevice, shownMessage, onOrOff),
	control("expect state", scriptsOnly, 0, expectState, anyDevice, shownMessage, pattern),
	control("expect cause", scriptsOnly, 0, expectCause, anyDevice, shownMessage, pattern),
	control("expect field", scriptsOnly, 0, expectField, anyDevice, shownMessage, anyText, pattern),
	control("expect fact", scriptsOnly, 0, expectFact, anyDevice, anyText, pattern),
	control("expect order", scriptsOnly, 0, expectOrder, anyDevice, anyPeer, pattern),
	control("expect notice", scriptsOnly, 0, expectNotice, anyDevice, pattern),
	control("expect no-notice", scriptsOnly, 0, expectNoNotice, anyDevice, pattern),
	control("expect wait", scriptsOnly, 0, expectWait, anyDevice, abandonedGroup, pattern),
	control("expect out", scriptsOnly, 0, expectOut, anyDevice, pattern),
}
