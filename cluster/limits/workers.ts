// Limits of the protocol between workers and the members that serve them.
//
// Some costs grow with the cluster. After a join, each node goes through the list of nodes once, but writes only the
// difference to its kernel. A change to a pod that a NetworkPolicy rule selects rewrites that rule's whole address set.
// Each change of voters logs the whole list of members. A member compares a new snapshot with its state in one step.

export const workerLimits = {
  /** Workers in one cluster, all of which one member can serve. Kubernetes supports 5,000 nodes. */
  workersMax: 8_192,
  /** Members that a worker is told of, voters first. */
  membersKnownMax: 64,

  /** For this many revisions after a worker has lost a right, using it counts as a race and not as an offence. */
  staleRevisionsMax: 1_000,

  heartbeatMs: 2_000,
  /** A longer reason for not being ready is cut, so that the reasons of all workers fit one frame. */
  reasonLengthMax: 300,
  /** An unanswered heartbeat or request is first repeated after this long. The wait doubles up to the second bound. */
  resendMs: 500,
  resendMsMax: 4_000,
  /** A worker looks for another member when its own leaves a heartbeat unanswered for this long. A busy member asks for more. */
  patienceMs: 2_500,
  patienceMsPerWorker: 3,
  /** The patience doubles up to this while sessions end before their first update is through, as on a slow link. */
  patienceMsMax: 30_000,
  /** It also does when a fenced pod's lease renewal takes this long, which leaves the lease time for another try. */
  renewalPatienceMs: 1_500,
  /** Workers that lose their member spread their next dial over this long for each of them: about what attaching costs. */
  spreadMsPerWorker: 8,
  /** Another member is dialled when one hasn't answered for this long. */
  dialPatienceMs: 1_000,
  /** A member must confirm its state with the leader before it answers, which may take an election. After this it is redialled, or a move to it is given up. */
  attachPatienceMs: 6_000,
  /** A worker keeps its other connections for this long after a search, in case it has to search again. */
  spareConnectionMs: 30_000,
  /** Either end closes a connection on which it has heard nothing for this long. */
  idleConnectionMs: 60_000,
  /** The pause after every known member has failed. It doubles up to the second bound, plus the spread. */
  retryMs: 250,
  retryMsMax: 4_000,
  /** That bound for a worker that has a lease to renew. */
  urgentRetryMsMax: 1_000,
  /** A worker that has no member for this long runs on its stored objects, and takes the members for dead. */
  cutOffMs: 3_000,

  /** From this many workers, the leader asks its own to move to other members. One that stays is asked again later. */
  shedWorkersMin: 500,
  shedPerTick: 16,
  movesUnderWayMax: 32,
  shedRetryMs: 60_000,

  /** Workers at one member that wait for it to confirm its state. */
  attachingMax: 256,
  /** Workers to which one member sends a first update at once. Each holds up to a window of frames. */
  syncingMax: 32,
  /** The work of an update, and of encoding shared objects for one, in the visits that end an event's turn. */
  visitsPerUpdate: 50,
  visitsPerSharedLine: 4,
  deflatedBytesPerVisit: 32,
  sentBytesPerVisit: 512,
  /**
   * In a mass failure, each worker that gets new pods lacks another stretch of changes. A member compresses this much
   * of those in a second, which takes a few percent of a core, and beyond that only those that so many workers read.
   */
  deflatedBytesPerSecond: 1024 * 1024,
  stretchReadersMin: 16,
  /** Objects are sent in chunks of about this size, and this many frames ahead of the acknowledgement. */
  chunkBytes: 64 * 1024,
  windowFrames: 4,
  /** A member that has lost the log, but still hears a leader, keeps its workers for this long. */
  slowLeaderGraceMs: 6_000,
  /** A worker that acknowledges nothing for this long is dropped. */
  stalledMs: 30_000,
  /** The least pause between two rounds of updates with what all workers get alike. */
  sharedIntervalMs: 20,
  sharedIntervalMsPerWorker: 0.5,
  /** It grows by this multiple of the time that the round took, up to the bound, so that a busy member sends fewer. */
  sharedRestFactor: 15,
  sharedRestMsMax: 3_000,
  /** The JSON of shared objects' former versions that a member keeps, to send only what changed in them. */
  patchBasesBytesMax: 4 * 1024 * 1024,
  /** Changes to shared objects that a member remembers, for workers that resume. */
  sharedChangesKept: 100_000,
  /** Recently changed shared objects whose slim forms a member keeps at hand. */
  sharedObjectsKept: 2_048,
  /** The encoded complete set is reused for this long, followed by what has changed since. */
  completeSetKeptMs: 10_000,
  /** How often a member repeats what is unacknowledged, and reviews absent workers. */
  tickMs: 250,

  /** Requests of one worker, and of all workers at one member, that are under way. Further ones wait at the worker. */
  requestsPerWorkerMax: 64,
  requestsPerMemberMax: 2_048,
  requestsWaitingMax: 2_048,
  /** Workers' writes that one member has in the log. It grows while load delays them by less than `writeDelayMs`. */
  writeWindowMin: 8,
  writeWindowMax: 256,
  /** However slow the log is, a member may have one write in it for so many of its workers. */
  workersPerWrite: 16,
  writeDelayMs: 150,
  writesWaitingBytesMax: 8 * 1024 * 1024,
  audienceLengthMax: 4_096,
  certificateRequestLengthMax: 8_192,
  /** Time between certificates for one worker. Each costs the member a signature. */
  certificateIntervalMs: 200,
  /** Time between audits of pod addresses for one worker. Each may cost the member a look at every node. */
  auditIntervalMs: 1_000,

  /** Members collect changes in the workers that they serve for this long before they tell each other. */
  reportDelayMs: 50,
  /** A member's workers count as released when its reports, one for each heartbeat, stop for this long. */
  reportSilenceMs: 8_000,
  /** A worker whose connection broke is suspected after this long, unless it has moved. */
  lostGraceMs: 1_500,
  /** The same for one whose member failed or released it, which says nothing about the worker. */
  moveGraceMs: 15_000,
  /** Both grow by this much for each worker that is looking for a member at the same time. */
  graceMsPerWorker: 10,
  suspectMs: 4_000,
  /** These times stand still while a member is too busy to take workers in. A flood can't put failover off for longer. */
  busyGraceMsMax: 300_000,

  /** A worker's journal is compacted once it is larger than this and than the last snapshot. */
  journalBytesMin: 256 * 1024,
  /** A worker stops journalling while this much waits for its disk, and stores everything once the disk is back. */
  unstoredBytesMax: 64 * 1024 * 1024,
} as const;
