// A bug for each rule of placement: part of the title of the test that finds it, a file, a text and its replacement.

// oxfmt-ignore
export const placementMutants = [
  ['replicas spread', 'scheduler/scores.ts', '  domainSpreadScore,\n', ''],
  ['a copy moves', 'controllers/volume/replicated/epochs.ts', '...crowdingOf(facts.node(node), homes),', ''],
  ['wholly down', '../../cluster/state/eviction-pace.ts', 'down === all || !isMostlyDown', '!isMostlyDown'],
  ['only last replicas', 'node/mass-outage.ts', 'lost.slice(0, missing)', 'lost'],
  ['no pod is deleted', 'controllers/replaced-pods.ts', "!== 'stopped'", '!== null'],
  ['first batch', 'node/failover.ts', 'countMoreUrgent(node) >= places', 'false'],
  ['placed before a spare', 'node/eviction-rules.ts', 'isLastReplica ? 0.5 : 0', '0'],
  ['an old spare', 'scheduler/preemption.ts', 'spares.add(pod);', ''],
  ['has been stable', 'planner/draft.ts', ' && input.isStable(node.name)', ''],
  ['crowding a node', '../../cluster/objects/kinds/failure-domains.ts', ' && !this.isRaisedBy(from, to)', ''],
  ['until the new one is ready', 'planner/moves.ts', 'availableInMs(successor, readySeconds, nowWallMs) !== 0 || !isHeard(node)', 'false'],
  ['pods with data', 'planner/observe.ts', '!hasData && ', ''],
  ['must not run twice', 'planner/observe.ts', 'maySurge(state, sample)', 'true'],
  ['opt out', 'planner/observe.ts', "=== 'false'", '=== null'],
  ['during a rollout', 'planner/observe.ts', ' && !isRollingOut(state, set, sample)', ''],
  ['budgets and quotas', 'planner/draft.ts', 'charged.length >= budget.allowed', 'false'],
  ['webhooks see', 'planner/moves.ts', "'-2147483647'", "'0'"],
  ['the room is kept', 'scheduler/decision.ts', 'awaitedRoom(candidate, view, profile) ?? ', ''],
  ['to a lower priority', 'planner/draft.ts', '(waiting.spec.priority ?? 0) < (pod.spec.priority ?? 0)', 'false'],
  ['its application needs', 'planner/draft.ts', 'return isSpare && ', 'return '],
  ['a confined namespace', 'planner/draft.ts', 'namespace === pod.metadata.namespace', 'true'],
  ['a new application', 'planner/search.ts', 'application?.ranBefore !== true', 'application === null'],
  ['another spare', 'planner/search.ts', 'placed < application.needed', 'true'],
  ['would fill another', 'planner/relief.ts', 'plannerLimits.roomyShare', '1'],
  ['vouches', '../../cluster/objects/kinds/failure-domains.ts', "!== 'true'", '!== null'],
  ['only in a new cluster', '../../cluster/state/repair.ts', 'isNewCluster && ', ''],
  ['rests for an hour', 'planner/observe.ts', 'movedWallMs(pod) <= restedWallMs', 'true'],
];

export const withEdit = ([, file, find, replace]) => ({ edits: [{ file: `actors/leader/${file}`, find, replace }] });
