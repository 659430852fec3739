package webui

import "github.com/starling-swarm/starling/internal/reason"

// reasonMessages has the message for each error, notice and warning that has an identifier.
var reasonMessages = map[reason.ID]string{
	reason.BrokenLink:     msg("The link is incomplete or damaged; copy all of it, or ask for it again"),
	reason.InviteeDeleted: msg("Not invited, because the account was deleted: {names}"),
	reason.SeveralLinks:   msg("The text has several links; paste only the one that you mean"),
	reason.OtherCluster:   msg("This link is for another server"),
	reason.OwnAccount:     msg("That is your own account"),
	reason.NoAccount:      msg("There is no such account on this server"),
	reason.NoPeer:         msg("That is none of your contacts or groups, and no username, link or account ID"),
	reason.Blocked:        msg("You have blocked this person; unblock them first"),
	reason.Contested:      msg("Somebody else may have restored this account; compare safety numbers first"),
	reason.BadName: msg("That name cannot be used. Choose one of at most {limit} characters that does " +
		"not mix scripts or look like an ID"),
	reason.NicknameTaken:    msg("Another contact has that nickname, or one that looks like it"),
	reason.BadUsername:      msg("A username has 3 to 32 letters from a to z, digits, _ or -"),
	reason.UsernameTaken:    msg("The username {username} is taken"),
	reason.UsernameAlike:    msg("The username looks too much like {username}, which is taken"),
	reason.NoUsername:       msg("Nobody has the username {username}"),
	reason.UsernameMistyped: msg("Nobody has that username; did you mean {username}?"),
	reason.ServerTooOld:     msg("The server is too old for this version of Starling. Your messages wait until its host upgrades it"),
	reason.DeviceTooOld:     msg("This version of Starling is too old for the server. Your messages wait until you upgrade this device"),
	reason.BadProxy:         msg("Enter a proxy as a URL, such as {example}"),

	reason.NoAccountOfPhrase: msg("This server has no account with that recovery phrase"),
	reason.OtherPhrase:       msg("That recovery phrase belongs to another account"),
	reason.OtherAccount:      msg("This device has the messages of another account"),
	reason.PhraseNotKept:     msg("The recovery phrase is not stored on this device"),
	reason.NoWaitingDevice:   msg("No device is waiting with that code; check it, or start again on the new device"),
	reason.CodeUsed: msg("That code was already used. If the new device does not show your account, " +
		"remove it from your devices"),
	reason.DeviceRemoved: msg("This device was removed from your account"),
	reason.DeviceExpired: msg("This device was removed because it was offline for too long. Link it again; it " +
		"keeps its messages"),
	reason.OwnAccountDeleted: msg("Your account was deleted"),
	reason.ProfileCopied:     msg("Another copy of this profile is in use, so this one cannot send or receive."),
	reason.KeysForked: msg("The server was restored from a backup, and another device has changed your keys " +
		"since. Restore the account here with your recovery phrase, which keeps your messages"),
	reason.KeysLost: msg("The server has lost your account’s keys. Open Starling on your other devices. " +
		"If that does not help, enter your recovery phrase on the device that you used last."),
	reason.KeysBehind: msg("Your messages wait, because this device missed a change of your account’s keys. Open Starling on your " +
		"other device and use the new server link there, or enter your recovery phrase here."),
	reason.KeysBranched: msg("Your messages wait, because this device missed a change of your account’s keys. Enter your " +
		"recovery phrase to send them."),
	reason.DevicesNotMoved: msg("These devices have not moved to the new server: {devices}. Move them first if you can, or you " +
		"may need your recovery phrase"),
	reason.BackupNotHeld: msg("This device cannot read or write the backup, because it lacks the earlier " +
		"messages."),

	reason.TextTooLong: msg("The text is too long. Attach it as a file instead."),
	reason.MessageTooLong: msg("The text and the names of its files are too long together; shorten the text or " +
		"send fewer files"),
	reason.MessageGone: msg("That message was deleted"),
	reason.PollClosed:  msg("This poll is closed"),
	reason.PollVotesMissing: msg("Votes from before you restored your account may be missing. You can close the poll when " +
		"everyone’s vote has arrived, or after {until}."),
	reason.PollInvalid:        msg("Enter a question and at least two different options. No option may be repeated."),
	reason.OnlyTextsResent:    msg("Only texts can be sent again; attach the files to a new message"),
	reason.TimePassed:         msg("Choose a time in the future."),
	reason.FilesScheduledLate: msg("A message with files cannot be scheduled that far ahead"),
	reason.AlreadySent:        msg("That message may have been sent already"),
	reason.FileTooLarge:       msg("{file} is larger than {limit} MiB"),
	reason.FileExpired: msg("The servers no longer have the file. Ask for it again, or send the history from " +
		"another of your devices that has it"),
	reason.NicknameAmbiguous:   msg("{name} is your nickname for several members, and the group would see it. Pick a member from the list"),
	reason.DisappearingOmitted: msg("Disappearing messages that were left out: {count}"),
	reason.KeepsMetadata:       msg("{file}: its metadata (location, time, camera) cannot be removed"),
	reason.DiskFull:            msg("The disk is full"),
	reason.BadPicture:          msg("That picture is damaged, too large, or not a JPEG, PNG, GIF or WebP file"),

	reason.NotAdmin:        msg("Only an admin of the group can do that"),
	reason.NotMember:       msg("You are not a member of this group, or this device lacks its keys"),
	reason.AlreadyMembers:  msg("All of them are already members"),
	reason.OwnRole:         msg("You cannot lower your own role; ask another admin"),
	reason.GroupStranded:   msg("This group has yet to move to the new server"),
	reason.NoRequest:       msg("That request is no longer waiting"),
	reason.GroupLinkClosed: msg("The link has expired, is used up or was revoked; ask for a new one"),
	reason.GroupLinkOutdated: msg("You left or were removed after this link was made; ask an admin to invite you " +
		"again"),
	reason.RevokedLinkAdmits: msg("Nobody can join with it now. If it was an invitation to the server, a modified or older app can " +
		"still create an account with it, until its maker opens Starling or the host revokes it."),
	reason.TooManyGroupLinks: msg("The group has too many open links; revoke one first"),
	reason.TooManyGroups:     msg("Choose fewer groups"),
	reason.AdminActive:       msg("An admin has been active recently; ask them to promote you"),
	reason.TakenOver:         msg("Another member is already taking over this group"),

	reason.PushQuiet:              msg("Extra privacy is on, and excludes them"),
	reason.PushNotOffered:         msg("The host has not turned notifications on"),
	reason.PushServiceUnknown:     msg("The server does not know the push service {host}; ask the host to add it"),
	reason.PushServiceUnreachable: msg("The server cannot reach {host}; the host must allow outgoing HTTPS"),
	reason.PushRefused:            msg("The push service {host} refused the notification with status {status}"),
	reason.PushRegistration:       msg("The registration is no longer valid; turn notifications off and on again"),
	reason.TooOften:               msg("That was done too often; try again later"),

	reason.InvitationEnded:    msg("The host has ended your invitation “{name}”"),
	reason.InvitationRestored: msg("The server was restored, which has ended your invitation “{name}”. Make a new one"),
	reason.HistoryMissing: msg("Messages from before this device was linked are available only if another " +
		"device sends its history"),
	reason.HistoryExpired: msg("The history that another device sent has expired: send it again from Settings › " +
		"Devices on that device"),
	reason.HistoryLost: msg("Your contacts and settings are restored. Earlier messages cannot be fetched, " +
		"because only your earlier devices could decrypt them"),
	reason.DownloadsPaused:    msg("Files are not downloaded, because this device is nearly out of space."),
	reason.FilesWait:          msg("The remaining files wait, because this device is nearly out of space"),
	reason.InvitedGroupFailed: msg("A group of your invitation could not be joined: {cause}"),
	reason.ScheduledFailed:    msg("A scheduled message was not sent: {cause}. Its text: {text}"),
	reason.BackupOn:           msg("The backup is on: whoever has your recovery phrase can read your messages and files."),
	reason.BackupOff:          msg("The backup is off: your messages exist only on your devices."),
	reason.BackupPaused:       msg("A former device turned the backup on. Nothing is uploaded until you say whether that was you."),
	reason.Leftovers:          msg("A former device has changed your account."),
	reason.BackupAbandoned:    msg("New messages are not backed up, because none of your devices has the backup’s key."),
	reason.BackupRestored: msg("Restored the backup of {moment}. Later messages are not in it. Messages that were deleted " +
		"since then may be shown again; you can delete them here."),
	reason.BackupStale: msg("Your backup is more than two days old."),
	reason.BackupFull: msg("The backup has no more space, so some of your history is left out; ask the " +
		"host for more"),
	reason.BackupDamaged: msg("The backup is restored, but some of it was no longer on the servers (messages: " +
		"{messages}, files: {files})"),
	reason.QueuedElsewhere: msg("Messages that waited on a removed device may not have been sent. They are " +
		"marked, and you can send them again"),
	reason.Unconfirmed: msg("Not all of your messages have reached {name} in time. They are marked, and you " +
		"can send them again"),
	reason.LongOffline: msg("This device was offline for so long that messages sent between {from} and {to} " +
		"may be missing"),
	reason.Undecryptable:  msg("A message could not be opened, because this device does not have its key"),
	reason.ClusterDamaged: msg("The server has lost data to a damaged disk. This device stores what it has again"),
	reason.ClusterRestored: msg("The server has lost recent data, probably because it was restored from a " +
		"backup. This device stores what it has again"),
	reason.RemovalUnreported: msg("The removed device can still use the server until this device has reached it"),
	reason.RemovalRefused: msg("The removed device can still use the server; ask the host to revoke your " +
		"access and invite you again"),
	reason.DeviceSilent: msg("Your device {device} has been offline for a long time. Open Starling on it " +
		"before {date}, or it will be removed from your account"),
	reason.MailboxFilling: msg("Your mailbox is {percent} % full. When it is full, messages to you wait with " +
		"their senders. The host can allow more"),
	reason.UsernameOffered:  msg("You are offered the username {username}; accept it in your profile"),
	reason.UsernameAccepted: msg("Your offer of the username {username} was accepted"),
	reason.UsernameLost: msg("The username {username} no longer leads to you; tell people to use your account " +
		"ID"),
	reason.TransferCancelled: msg("The transfer of {username} was cancelled because a device was removed; repeat it"),
	reason.InGroup:           msg("Group {group}: {cause}"),
	reason.GroupKeysForced:   msg("{name} keeps forcing key changes. Remove this member to stop them"),
	reason.GroupMemberFaulty: msg("{name} sees another history of the group. Either the server was restored, or " +
		"one of their devices has a fault"),
	reason.GroupMemberForged: msg("The member {name} uses a key that their account has not certified, and should " +
		"be removed"),
	reason.GroupMessagesMissed: msg("Messages sent between {from} and {to} were dropped before this device fetched " +
		"them, and may be missing"),
	reason.GroupChangeFailed: msg("A pending change was canceled: {cause}"),
	reason.GroupRoleLost:     msg("You were readmitted as an ordinary member; ask an admin to restore your role"),
	reason.GroupAdminReturned: msg("{name} was an admin, and is back as an ordinary member. Give the role back if you are " +
		"sure that it is them."),
	reason.GroupAdminsInactive: msg("No other admin has been active for a long time. Replace or demote them."),
	reason.GroupPinUndone: msg("A change to the pinned messages was undone, because you are no longer a " +
		"moderator"),
	reason.GroupFull:       msg("The group’s mailbox is full, so new messages wait. An admin can clear it."),
	reason.GroupJoinFailed: msg("You cannot join: {cause}"),
	reason.GroupAbandoned:  msg("No admin has been active for a long time, so a member can take over"),
	reason.GroupTakenOver:  msg("A member has taken over this group, because no admin was active"),
	reason.InvitationLost:  msg("The invitation has ended with the old server. Ask an admin for a new one."),
	reason.GroupMovedByRevoked: msg("A removed device of {name} had moved this group to the new server. It could read what was " +
		"written there, and write as {name}. You now continue in the real group"),
	reason.RemovedIsBack: msg("The group was taken over, and now includes somebody whom you had removed; send the " +
		"message again if they may read it"),
	reason.AudienceGrown:  msg("It may not have reached everybody, and the group may have new members; send it again if they may read it"),
	reason.RemovalUndone:  msg("It waits because a restore of the server has undone the removal of a member"),
	reason.AdminsLackKeys: msg("The other admins have lost the keys or are leaving; first make another member an admin"),
	reason.TakeOverEnded:  msg("An admin has returned, so nobody takes over"),
	reason.TakeOverLapsed: msg("Your take-over has lapsed, because this device was offline in its second week; " +
		"start it again"),

	reason.DevicesAwaited: msg("The server was restored from a backup, and these devices have not been online " +
		"since: {devices}. Bring them online first, or they may need your recovery phrase"),
	reason.GroupsExposed: msg("The removed device can read some of your groups until one of their admins is " +
		"online"),
	reason.AdminsOnly:         msg("Only admins and moderators can post in this group"),
	reason.PinAfterJoins:      msg("These members joined later and may not see it, unless you send it again: {names}"),
	reason.PinDisappears:      msg("It disappears, so links do not pass it on to newcomers"),
	reason.PinForNewcomers:    msg("Newcomers will see it only if their link lets them read earlier messages"),
	reason.MentionAllDenied:   msg("Only admins and moderators can mention everybody"),
	reason.MentionAmbiguous:   msg("{name} matches several members, so it mentions nobody"),
	reason.HistoryFailed:      msg("The history was not transferred: {cause}"),
	reason.HistoryContinues:   msg("The rest of the history follows while Starling runs"),
	reason.FileNotExported:    msg("The file {file} was not exported: {cause}"),
	reason.NoPreview:          msg("No link preview: {cause}"),
	reason.ProxyInEnvironment: msg("The environment still names the proxy {proxy}"),

	reason.InvitationUnknown:  msg("The server does not know this invitation"),
	reason.InvitationUsed:     msg("The invitation was already used; ask for a new one"),
	reason.InvitationRevoked:  msg("The invitation was revoked; ask for a new one"),
	reason.InvitationExpired:  msg("The invitation has expired; ask for a new one"),
	reason.InvitationNeeded:   msg("This server admits people only by invitation"),
	reason.MayNotInvite:       msg("Only the host may invite; ask them for that right"),
	reason.NoSteward:          msg("You are not a steward of this server"),
	reason.IsSteward:          msg("A steward can be changed only on the server itself"),
	reason.UserChanged:        msg("This user was changed meanwhile; check the list and try again"),
	reason.RevokedByAdmin:     msg("This removal was made on the server itself, and cannot be undone here"),
	reason.TooManyOrders:      msg("You have made ten changes within 24 hours; try again later"),
	reason.TooManyInvitations: msg("You have made too many invitations; ask the host for one"),
	reason.AccessRevokedFor:   msg("The host has revoked your access: {rest}"),
	reason.AccessRevoked:      msg("The host has revoked your access"),
	reason.ClockWrong:         msg("The clock of this device is wrong; correct it"),
	reason.UnusedInvitations:  msg("The host does not let you invite that many at a time; choose fewer people, or revoke a link"),
	reason.MailboxFull:        msg("A limit was reached; try again later ({detail})"),
	reason.ClusterFull:        msg("A limit was reached; try again later ({detail})"),
	reason.FileSpaceFull:      msg("A limit was reached; try again later ({detail})"),

	reason.MessageExpired: msg("The message expired before the recipient confirmed it"),
	reason.MessageUnconfirmed: msg("The message expired while this device was offline. It may have arrived, and " +
		"sending it again shows no duplicate"),
	reason.RecipientRestored: msg("The recipient has a new device, which cannot read messages from before"),
	reason.RecipientDeleted:  msg("The owner has deleted this account"),
	reason.RecipientAway: msg("The recipient has been offline for a long time, or has not finished moving to this server. Ask " +
		"them to open Starling on the device that they used last."),
	reason.QueuedOnRemoved: msg("It waited on a device that was removed, and may not have been sent"),
	reason.LostByCluster:   msg("The server lost it, so members who were offline do not have it"),
	reason.FileGone:        msg("The file is gone"),
	reason.GroupForked: msg("The servers show this device another history of the group than they should. " +
		"Changes may be hidden from you; ask other members what they see"),
	reason.GroupKeysUnknown: msg("The server does not know the current keys of the group. Messages wait until an " +
		"admin is online"),
	reason.GroupLogLost: msg("The server has lost a part of this group, so nobody can join. An admin has to create a new group"),
	reason.GroupKeysLost: msg("None of your reachable devices has the keys of this group, and it has no other " +
		"admin. Only a device that still has them can restore access"),
	reason.GroupKeysRequested: msg("None of your reachable devices has the keys of this group. The admins were " +
		"asked to admit you again"),

	reason.OneCopy: msg("This server keeps one copy of its data: if that disk fails, everything since " +
		"the last backup is lost"),
	reason.TwoCopies: msg("This server keeps two copies of its data, and stops while either of its machines is down"),
	reason.NoAnonymity: msg("This server is too small for anonymity: its host " +
		"can see who writes to whom, and when"),
	reason.TwoRelays: msg("While one of the servers is down or slow, paths have two relays instead of " +
		"three, and those two together can see who writes to whom"),
	reason.DirectoryExpired: msg("The list of servers is out of date"),
	reason.PathRelated:      msg("Two servers of your path share a network, a location or a host"),
	reason.PathStores:       msg("A server of your path also stores mailboxes that you use"),
	reason.PathShort:        msg("Your path has fewer than three relays"),
	reason.PathExposed:      msg("One server sees both your address and the destination"),
}
