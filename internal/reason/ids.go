package reason

// Links and accounts.
const (
	BrokenLink       ID = "broken-link"
	InviteeDeleted   ID = "invitee-deleted"
	SeveralLinks     ID = "several-links"
	OtherCluster     ID = "other-cluster"
	OwnAccount       ID = "own-account"
	NoAccount        ID = "no-account"
	NoPeer           ID = "no-peer"
	Blocked          ID = "blocked"
	Contested        ID = "contested"
	BadName          ID = "bad-name"
	NicknameTaken    ID = "nickname-taken"
	BadUsername      ID = "bad-username"
	UsernameTaken    ID = "username-taken"
	UsernameAlike    ID = "username-alike"
	NoUsername       ID = "no-username"
	UsernameMistyped ID = "username-mistyped"
	BadProxy         ID = "bad-proxy"
	ServerTooOld     ID = "server-too-old"
	DeviceTooOld     ID = "device-too-old"
)

// Devices and recovery.
const (
	NoAccountOfPhrase ID = "no-account-of-phrase"
	OtherPhrase       ID = "other-phrase"
	OtherAccount      ID = "other-account"
	PhraseNotKept     ID = "phrase-not-kept"
	NoWaitingDevice   ID = "no-waiting-device"
	CodeUsed          ID = "code-used"
	DeviceRemoved     ID = "device-removed"
	DeviceExpired     ID = "device-expired"
	OwnAccountDeleted ID = "own-account-deleted"
	ProfileCopied     ID = "profile-copied"
	KeysForked        ID = "keys-forked"
	KeysBehind        ID = "keys-behind"
	KeysBranched      ID = "keys-branched"
	DevicesNotMoved   ID = "devices-not-moved"
	KeysLost          ID = "keys-lost"
	BackupNotHeld     ID = "backup-not-held"
)

// Messages and files.
const (
	TextTooLong         ID = "text-too-long"
	MessageTooLong      ID = "message-too-long"
	MessageGone         ID = "message-gone"
	PollClosed          ID = "poll-closed"
	PollVotesMissing    ID = "poll-votes-missing" // until
	PollInvalid         ID = "poll-invalid"
	OnlyTextsResent     ID = "only-texts-resent"
	TimePassed          ID = "time-passed"
	FilesScheduledLate  ID = "files-scheduled-late"
	AlreadySent         ID = "already-sent"
	FileTooLarge        ID = "file-too-large"
	FileExpired         ID = "file-expired"
	NicknameAmbiguous   ID = "nickname-ambiguous"
	DisappearingOmitted ID = "disappearing-omitted"
	KeepsMetadata       ID = "keeps-metadata"
	DiskFull            ID = "disk-full"
	BadPicture          ID = "bad-picture"
)

// Groups.
const (
	NotAdmin          ID = "not-admin"
	NotMember         ID = "not-member"
	AdminsOnly        ID = "admins-only"
	AlreadyMembers    ID = "already-members"
	OwnRole           ID = "own-role"
	NoRequest         ID = "no-request"
	GroupLinkClosed   ID = "group-link-closed"
	GroupLinkOutdated ID = "group-link-outdated"
	TooManyGroupLinks ID = "too-many-group-links"
	TooManyGroups     ID = "too-many-groups"
	AdminActive       ID = "admin-active"
	TakenOver         ID = "taken-over"
)

// Push notifications.
const (
	PushQuiet              ID = "push-quiet"
	PushNotOffered         ID = "push-not-offered"
	PushServiceUnknown     ID = "push-service-unknown"
	PushServiceUnreachable ID = "push-service-unreachable"
	PushRefused            ID = "push-refused"
	PushRegistration       ID = "push-registration"
	TooOften               ID = "too-often"
)

// Notices.
const (
	InvitationRestored  ID = "invitation-restored"
	InvitationEnded     ID = "invitation-ended"
	HistoryMissing      ID = "history-missing"
	HistoryExpired      ID = "history-expired"
	HistoryLost         ID = "history-lost"
	DownloadsPaused     ID = "downloads-paused"
	FilesWait           ID = "files-wait"
	InvitedGroupFailed  ID = "invited-group-failed"
	ScheduledFailed     ID = "scheduled-failed"
	BackupOn            ID = "backup-on"
	BackupOff           ID = "backup-off"
	BackupPaused        ID = "backup-paused"
	Leftovers           ID = "leftovers"
	BackupAbandoned     ID = "backup-abandoned"
	BackupStale         ID = "backup-stale"
	BackupFull          ID = "backup-full"
	BackupRestored      ID = "backup-restored"
	BackupDamaged       ID = "backup-damaged"
	QueuedElsewhere     ID = "queued-elsewhere"
	Unconfirmed         ID = "unconfirmed"
	LongOffline         ID = "long-offline"
	Undecryptable       ID = "undecryptable"
	ClusterDamaged      ID = "cluster-damaged"
	ClusterRestored     ID = "cluster-restored"
	RemovalUnreported   ID = "removal-unreported"
	RevokedLinkAdmits   ID = "revoked-link-admits"
	RemovalRefused      ID = "removal-refused"
	DeviceSilent        ID = "device-silent"
	MailboxFilling      ID = "mailbox-filling"
	UsernameOffered     ID = "username-offered"
	UsernameAccepted    ID = "username-accepted"
	UsernameLost        ID = "username-lost"
	TransferCancelled   ID = "transfer-cancelled"
	InGroup             ID = "in-group"
	GroupKeysForced     ID = "group-keys-forced"
	GroupMemberFaulty   ID = "group-member-faulty"
	GroupMemberForged   ID = "group-member-forged"
	GroupMessagesMissed ID = "group-messages-missed"
	GroupChangeFailed   ID = "group-change-failed"
	GroupRoleLost       ID = "group-role-lost"
	GroupAdminReturned  ID = "group-admin-returned" // name
	GroupAdminsInactive ID = "group-admins-inactive"
	GroupPinUndone      ID = "group-pin-undone"
	GroupFull           ID = "group-full"
	GroupJoinFailed     ID = "group-join-failed"
	GroupAbandoned      ID = "group-abandoned"
	TakeOverEnded       ID = "take-over-ended"
	TakeOverLapsed      ID = "take-over-lapsed"
	GroupTakenOver      ID = "group-taken-over"
	GroupMovedByRevoked ID = "group-moved-by-revoked" // name
	GroupStranded       ID = "group-stranded"
	InvitationLost      ID = "invitation-lost"
	RemovedIsBack       ID = "removed-is-back"
	AudienceGrown       ID = "audience-grown"
	RemovalUndone       ID = "removal-undone"
	AdminsLackKeys      ID = "admins-lack-keys"
)

// Warnings of operations.
const (
	DevicesAwaited     ID = "devices-awaited"
	GroupsExposed      ID = "groups-exposed"
	PinAfterJoins      ID = "pin-after-joins"
	PinDisappears      ID = "pin-disappears"
	PinForNewcomers    ID = "pin-for-newcomers"
	MentionAllDenied   ID = "mention-all-denied"
	MentionAmbiguous   ID = "mention-ambiguous"
	HistoryFailed      ID = "history-failed"
	HistoryContinues   ID = "history-continues"
	FileNotExported    ID = "file-not-exported"
	NoPreview          ID = "no-preview"
	ProxyInEnvironment ID = "proxy-in-environment"
)

// Refusals of nodes.
const (
	InvitationUnknown  ID = "invitation-unknown"
	InvitationUsed     ID = "invitation-used"
	InvitationRevoked  ID = "invitation-revoked"
	InvitationExpired  ID = "invitation-expired"
	InvitationNeeded   ID = "invitation-needed"
	MayNotInvite       ID = "may-not-invite"
	NoSteward          ID = "no-steward"
	IsSteward          ID = "is-steward"
	UserChanged        ID = "user-changed"
	RevokedByAdmin     ID = "revoked-by-admin"
	TooManyOrders      ID = "too-many-orders"
	TooManyInvitations ID = "too-many-invitations"
	AccessRevokedFor   ID = "access-revoked-for"
	AccessRevoked      ID = "access-revoked"
	ClockWrong         ID = "clock-wrong"
	UnusedInvitations  ID = "unused-invitations"
	MailboxFull        ID = "mailbox-full"
	ClusterFull        ID = "cluster-full"
	FileSpaceFull      ID = "file-space-full"
)

// Stored causes of messages and groups.
const (
	MessageExpired     ID = "message-expired"
	MessageUnconfirmed ID = "message-unconfirmed"
	RecipientRestored  ID = "recipient-restored"
	RecipientDeleted   ID = "recipient-deleted"
	RecipientAway      ID = "recipient-away"
	QueuedOnRemoved    ID = "queued-on-removed"
	LostByCluster      ID = "lost-by-cluster"
	FileGone           ID = "file-gone"
	GroupForked        ID = "group-forked"
	GroupKeysUnknown   ID = "group-keys-unknown"
	GroupLogLost       ID = "group-log-lost"
	GroupKeysLost      ID = "group-keys-lost"
	GroupKeysRequested ID = "group-keys-requested"
)

// The state of the network.
const (
	OneCopy          ID = "one-copy"
	TwoCopies        ID = "two-copies"
	NoAnonymity      ID = "no-anonymity"
	TwoRelays        ID = "two-relays"
	DirectoryExpired ID = "directory-expired"
	PathRelated      ID = "path-related"
	PathStores       ID = "path-stores"
	PathShort        ID = "path-short"
	PathExposed      ID = "path-exposed"
)
