package archtest

// realTimeInGate lists, by package, the tests that use sockets or processes without being long. Listing a
// helper covers the tests that call it. Such a test injects no faults into a running cluster, and waits for
// events with a limit of minutes, so that a busy machine only slows it down.
var realTimeInGate = map[string][]string{
	// One run on real sockets for each layer, and one on real processes.
	"client":                  {"shared"},
	"client/internal/circuit": {"TestRequestReachesTheSwarmThroughThreeHops"},
	"cluster":                 {"TestFiveNodesFormAClusterAndStoreFromAnyReplica"},
	"onionrouter":             {"TestCircuitMayPassOneNodeTwice"},
	"test/e2e":                {"TestDevicesOnThreeProcesses", "TestFirstMessageIsTwoCommandsAway", "TestFamilyContinuesItsLostCluster"},

	"test/browser": {"TestFirstStartToFirstMessage", "TestOnlyTheLaunchedPageIsServed",
		"TestPhoneGoesFromALinkToAFirstMessage"},

	// The subject is the socket or the listener itself.
	"cluster/internal/consensus": {"startMux"},
	"cluster/internal/gossip": {"TestNodesFindEachOtherThroughOne", "TestNewRejectsBadConfigurations",
		"TestCloseWithoutRunFreesTheAddress"},
	"cmd/sessionctl/internal/bench": {"TestProcessorTimeOfNodesIsAddedUp"},
	"cmd/internal/app/webpage":      {"TestPageMetadataIsRead"},
	"internal/transport/netfault": {"pair", "TestCutListenerClosesIncomingConnections", "TestCutRefusesDialsUntilHealed",
		"TestDialReportsAnAddressWithoutListener", "TestNilSwitchPassesEverything"},
	"internal/node": {"TestClusterResumesFromItsDirectory", "TestOpsListenerReportsTheStateOfTheNode",
		"TestStoppedNodeIsNotReady", "TestTemporaryClusterLeavesNothing"},
	"internal/transport/rpc": {"startPeer", "TestMethodsThatAreNotListedAreRefused"},

	// The commands reach nodes and daemons only through sockets.
	"cmd/sessionctl": {".clusterFile", "TestInvitationLeadsIntoAPrivateCluster",
		"runScripts", "TestOffline", "TestWebhookIsSignedAndAnswers",
		"TestMessengerShowsPicturesAsTheTerminalCan", "TestTokensEnforceTheirScopes",
		"TestWebhookRedirectIsAFailure", "TestCallsSurviveAClosedConnection", "TestGuide",
		"TestDocumentedCommandsParse", "TestScenarioInShell", "TestWaitForTheClusterNeedsNoTemporaryDirectory"},
	"cmd/swarmd": {"TestScripts", "TestCheckDiskReportsDamageOfAStoppedNode",
		"TestFounderInvitesBacksUpAndRestores", "TestOperatorEnablesTheWebApp",
		"TestSavedKeyOpensEveryLaterBackup", "TestDebugBundleHasNoSecrets", "TestHostSchedulesBackups"},

	// The public package for tests has its nodes on loopback.
	"examples/scenario": {"TestLaptopCatchesUp"},
	"test/starlingtest": {"newCluster", "TestSyncCompletesAGroupsRoundTrips",
		"TestMistakesAreExplained", "TestAnotherModuleRunsTheExample"},

	"internal/testkit/testenv": {"TestWaitForAProcessEndsWithItsExit"},

	// These run the go command.
	"internal/account": {"TestKnownAnswersOfTheHPKESuite"},
}

// skippedWithoutFlag lists the tests that, like long ones, run only on request.
var skippedWithoutFlag = map[string][]string{
	"client": {"TestLargeProfile"},
	"test/e2e": {"TestChaos", "TestImagesAreBuilt", "TestDevicesStayInStepInContainers", "TestHostingGuide",
		"TestPublicAuthoritiesAreTrustedInContainers", "TestPipedBackupIsReadInContainers", "TestFirstRunInContainers",
		"TestFaultsAreHealedInContainers", "TestHostRefusesFaultsInContainers"},
}
