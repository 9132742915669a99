// Limits of node lifecycle, the scheduler and the controllers.

export const leaderLimits = {
  /** A silent node is suspect when gossip says so, unreachable (NotReady) this long after. */
  nodeUnreachableAfterSuspectMs: 4_000,
  /** A Node object that no member has ever spoken for is unreachable after this, as in Kubernetes. */
  nodeStartupGraceMs: 60_000,
  /** How often a node that is well is looked at though gossip says nothing new of it. */
  nodeReviewMs: 30_000,
  /** Node machines that a new leader starts in one event: about 10 ms of work. */
  nodeActorsPerEvent: 256,
  /** With more than two nodes and this share of all down, or all, nobody is evicted, as in Kubernetes. */
  disruptedNodesPercent: 55,
  evictionRetryMs: 5_000,
  /** A time in the state that lies further ahead of the leader's clock is the mistake of another clock. */
  clockAheadMsMax: 5_000,
  /** A pod that was let go and is still there counts again after this, as in Kubernetes. */
  disruptionTimeoutMs: 120_000,
  /** Evictions of one budget that its controller has not seen yet, as in Kubernetes. */
  disruptedPodsMax: 2_000,
  /** Default toleration of not-ready and unreachable, as in Kubernetes. Replaceable replicas get less. */
  defaultTolerationSeconds: 300,
  podsPerNodeMax: 110,
  schedulerBackoffMsMin: 1_000,
  schedulerBackoffMsMax: 10_000,
  bindingsInFlightMax: 256,
  controllerBackoffMsMin: 50,
  controllerBackoffMsMax: 30_000,
  controllerQueueMax: 200_000,
  controllerCommandsInFlightMax: 64,
  /** A controller with this many operations under way starts no more, since users' writes queue behind them. */
  controllerOpsInFlightMax: 256,
  /** A key that was just written rests this long, so that a burst of changes costs one write, not many. */
  controllerSettleMs: 20,
  /** Objects that a new leader takes in, and keys reconciled, in one event: heartbeats wait for no more. */
  looksPerTurn: 512,
  controllerKeysPerTurn: 128,
  /** A controller's turn also ends once it has read this many objects: about 20 ms. A write counts as many reads. */
  visitsPerTurn: 10_000,
  visitsPerWrite: 100,
  /** A paced key that has read this many objects rests about four times as long as that took, up to the bound. */
  pausedVisitsMin: 1_000,
  visitsPerPausedMs: 50,
  controllerPauseMsMax: 1_000,
  /** In a backlog, every paced key rests that long, and one that reads very many objects rests longer. */
  visitsPerBacklogPausedMs: 10,
  backlogPauseMsMax: 5_000,
  /** With more pods, each member reviews the applications' problems in slices, and rests this long in between. */
  scannedAtOncePodsMax: 5_000,
  applicationReviewMs: 5_000,
  /** A review of the whole cluster that was held up also rests for this multiple of the delay, up to the bound. */
  lateReviewRestFactor: 8,
  lateReviewRestMsMax: 30_000,
  reviewSlicePauseMs: 100,
  /** The leader has a backlog while it has this many operations under way, and load delays them by this much. */
  backlogOpsMin: 64,
  backlogDelayMs: 120,
  /** It counts as over once no write was that late for this long. */
  backlogMemoryMs: 5_000,
  /** In a backlog, a write that can wait does so for this long. After that, a few of each controller go in each tick. */
  putOffMs: 60_000,
  putOffTickMs: 250,
  putOffPerBusyTick: 2,
  /** Once the leader has kept up for this long, more go, however long they have waited. */
  putOffCalmMs: 2_000,
  putOffPerCalmTick: 32,
  /** Pods scheduled in one event, for the same reason, and bindings that share one command. */
  podsScheduledPerTurn: 32,
  bindingsPerCommand: 32,
  /** Pods made or deleted by one command of a ReplicaSet. */
  podsPerCommandMax: 50,
  /** Nodes that are compared for the pods that would have to go there for another, as in Kubernetes. */
  preemptionNodesMax: 100,
  /** An unschedulable pod is tried again after this at the latest, as in Kubernetes. */
  unschedulableRetryMs: 300_000,
  /** Ended pods kept for their logs and exit codes before the oldest go, and how often they are counted. */
  terminatedPodsMax: 12_500,
  podCollectionIntervalMs: 20_000,
  /** Endpoints in one EndpointSlice, as in Kubernetes. */
  endpointsPerSliceMax: 100,
  /** Objects that one command of the garbage, namespace or event collector removes. */
  collectedPerCommand: 64,
  /** Expired Events or surplus ended pods that are removed before they are looked for again. */
  collectedPerScan: 1_024,
  eventCollectionIntervalMs: 30_000,
  /** Reading this many for their age takes about 15 ms. */
  eventsPerScan: 20_000,
  /** The shortest time between two updates of a node's routes, so that a burst of changes shares one. */
  routesSettleMs: 50,
  /** It grows up to this with the number of Services, since each update goes through all of them. */
  routesSettleMsMax: 1_000,
  /** Events (the Kubernetes object) not yet written by one recorder; the newest is dropped beyond it. */
  recorderPendingMax: 4_096,
  recorderPerCommand: 32,
  recorderCommandsPerFlush: 8,
  /** What is said within this time is one write: the start of a pod alone is five Events. */
  recorderDelayMs: 300,
  recorderBacklogDelayMs: 2_000,
  recorderRetriesMax: 5,
  /** Events of one object: a burst, then one per refill. Source: client-go's EventSourceObjectSpamFilter. */
  recorderBurst: 25,
  recorderRefillMs: 300_000,
  recorderObjectsMax: 4_096,
  /** Pods of one round that webhooks are asked about; after a refusal it is one. */
  podsAskedMax: 32,
  /** Pods that one ReplicaSet creates or deletes in one round, as in Kubernetes. */
  replicaSetBurstMax: 500,
  /** Commands of a round in which it makes pods after a refusal: of 1, 2, 4 and 8 of them. */
  slowStartCommands: 4,
  /** A Job's pod that failed is replaced after this, doubling with each further failure, as in Kubernetes. */
  jobBackoffMsMin: 10_000,
  jobBackoffMsMax: 600_000,
} as const;
