// Limits of the state and the API.

export const apiLimits = {
  /** Changes kept for watches; a watch from before gets 410 Expired. */
  changesKept: 20_000,
  /** Commands of one origin that may be in flight; the window in which a repeated command is recognised. */
  commandsInFlightMax: 4_096,
  commandWindow: 16_384,
  /** A peer that finds its run to be an old one takes a later one, chance deciding which of so many. */
  runsSkippedMax: 2 ** 20,
  /** Origins remembered; the least recently used is forgotten beyond it. */
  commandOriginsMax: 2_048,
  /** Levels of nesting in a body: parsers and walks are recursive. Kubernetes' decoder allows 10,000. */
  bodyDepthMax: 200,
  /** YAML takes ten times as long as JSON to read. kubectl turns it into JSON itself. */
  yamlBytesMax: 512 * 1024,
  /** Tokens of it: about 10,000 lines. The parser takes a few µs for each, longer where all are wrong. */
  yamlTokensMax: 65_536,
  /** Bytes charged against the body limit for each value that an alias copies, so that copying stays quick. */
  yamlAliasedNodeBytes: 16,
  queryParametersMax: 256,
  /** Unknown and repeated fields that are named in one answer. */
  complaintsMax: 10,
  /** Pairs of a value and a schema that one object of a custom kind is checked by: about a second's work. */
  schemaChecksMax: 1_000_000,
  /** Values that one JSONPath gives; a column shows the first of them. */
  pathResultsMax: 1_000,
  /** Mistakes in one schema that are told of at most: a thousand are no more help than these. */
  schemaErrorsMax: 50,
  /** Regular expressions of schemas and policies that are kept compiled, a few KB each. */
  patternsKept: 2_000,
  /** Bytes of JSON that the copies of one JSON patch may add: each could double the document. */
  patchCopyBytesMax: 3 * 1024 * 1024,
  /** As in Kubernetes. */
  patchOperationsMax: 10_000,
  /** Bytes of a fieldManager, and managers of updates that an object tells apart: as in Kubernetes. */
  fieldManagerBytesMax: 128,
  updateManagersMax: 10,
  warningsMax: 20,
  /** Characters of one warning: a header must stay small. */
  warningCharsMax: 1_000,
  mediaRangesMax: 32,
  /** All annotations of one object, as in Kubernetes (256 KiB). */
  annotationsCharsMax: 262_144,
  /** JSON of one object: an entry of the log holds it with room for the command around it. */
  objectBytesMax: 3 * 512 * 1024 - 4 * 1024,
  /** JSON kept beside objects, that of 60,000 pods, in blocks of so much. */
  encodedBytesKept: 128 * 1024 * 1024,
  encodedBlockBytes: 4 * 1024 * 1024,
  /** Of a list's slice: objects, characters, objects as YAML, and objects that are looked at, not shown. */
  sliceObjectsMax: 128,
  sliceCharsMax: 64 * 1024,
  sliceYamlObjectsMax: 4,
  sliceLooksMax: 512,
  /** Paths in one slice of an OpenAPI document. */
  slicePathsMax: 8,
  /** Bytes of an answer that wait for its client before the next slice is made. */
  answerBufferBytesMax: 512 * 1024,
  /** Cut off is who takes nothing of an answer for so long, or is not done by the other. */
  answerSilenceMsMax: 30_000,
  answerMsMax: 600_000,
  /** Answers in slices under way on one peer: each holds on to the state that it is of. */
  slicedAnswersMax: 256,
  slicedAnswersPerFlowMax: 64,
  /** Time in one turn of the event loop for new reads, as much for new writes, and for the slices of all answers. */
  requestsPerTurnMs: 8,
  slicesPerTurnMs: 2,
  /** A request this large can take tens of milliseconds to evaluate. */
  largeBodyBytesMin: 32 * 1024,
  /** Pause between two long pieces of work, in which small requests are served from start to finish. */
  heavyWorkPauseMs: 2,
  /** Longer answers are compressed for clients that take gzip, as in Kubernetes. */
  gzipCharsMin: 128 * 1024,
  /** Objects that one command of a deletecollection deletes; what is left is deleted by the next. */
  deletionsPerCommandMax: 1_000,
  /** And values in those objects. Admission and watches may have to parse them all in one event. */
  deletedValuesPerCommandMax: 150_000,
  /** Characters of a failed check's reason on the health pages. */
  healthReasonCharsMax: 500,
  /** A generated name, suffix and all: Kubernetes' maxNameLength. */
  generatedNameMax: 63,
  watchTimeoutMsMax: 24 * 3_600_000,
  requestBodyBytesMax: 3 * 1024 * 1024,
  /** Bodies that are not whole yet, together … */
  bodiesBytesMax: 256 * 1024 * 1024,
  /** … and of them those on connections where nobody has proved yet who they are. */
  unprovenBodiesBytesMax: 32 * 1024 * 1024,
  /** A body has come as a whole by then, as in Kubernetes, or is given up. */
  bodyMsMax: 60_000,
  /** A peer that heard its leader so lately judges new objects by what it knows; else it asks first. */
  leaderHeardMsMax: 1_000,
  /** A write that hears nothing is proposed again after this; the id makes it safe. */
  commandRetryMs: 1_000,
  /** A write that is not applied by then is answered 504. */
  commandTimeoutMs: 20_000,
  readTimeoutMs: 5_000,
  /** Without any known leader, a write is refused and a read is answered stale after this: two elections. */
  noLeaderPatienceMs: 3_000,
  /** Races for a disruption budget that an eviction may lose before its client is told to come back. */
  conflictRetriesMax: 16,
  /** Races that a patch or an unconditional update may lose. Each takes a commit, so this is many seconds. */
  patchRetriesMax: 4_096,
  /** Characters of a user's value that an error message repeats. */
  quotedValueCharsMax: 4_096,
  /** A client connection without a request is closed after this long, as in kube-apiserver. */
  clientIdleMs: 90_000,
  /** Bytes of one request's headers, as in kube-apiserver. */
  requestHeaderBytesMax: 1024 * 1024,
  /** HTTP/2 upload windows. With Node's 64 KiB, a 1 MB object takes 16 round trips. */
  streamWindowBytes: 256 * 1024,
  connectionWindowBytes: 4 * 1024 * 1024,
  /** A deleted namespace keeps its objects this long, so that `kubectl delete -f` still finds them. */
  namespaceGraceMs: 5_000,
  /** With other lasting requests, on a peer with enough memory. One account gets three quarters. */
  watchesMax: 16_000,
  /** Bytes a slow watcher may lag before its stream is closed; it starts again from its last revision. */
  watchBufferBytesMax: 16 * 1024 * 1024,
  /** Events are handed to the connection, which counts them, once this many characters have gathered. */
  watchChunkCharsMax: 256 * 1024,
  bookmarkIntervalMs: 60_000,
  watchTimeoutMsMin: 30 * 60_000,
  listLimitMax: 10_000,
  /** A continue token holds a revision, a namespace and a name. */
  continueCharsMax: 1_024,
  /** From the first page of a list, as in Kubernetes. */
  continueLifetimeMs: 300_000,
  /** Values of one ConfigMap or Secret together, in bytes, as in Kubernetes. */
  configDataBytesMax: 1024 * 1024,
  /** Characters of a quantity (`250m`): whatever means something is far shorter, and parsing is not free. */
  quantityLengthMax: 64,
  /** What a client may put into one EndpointSlice, as in Kubernetes; the controller makes smaller ones. */
  endpointsAcceptedPerSliceMax: 1_000,
  addressesPerEndpointMax: 100,
  /** Events live this long, as in Kubernetes. */
  eventTtlMs: 3_600_000,
  /** Connections of clients to a peer with enough memory: a watch over HTTP/1.1 has one to itself. */
  clientConnectionsMax: 16_384,
  /** Client requests being served at once on one peer. */
  requestsInFlightMax: 4_096,
  /** Verbs on kinds that have figures of their own in /metrics. */
  requestSeriesMax: 2_048,
} as const;
