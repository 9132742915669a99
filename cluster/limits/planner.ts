// Limits on how often, how soon and how much the planner moves.

import { failoverLimits } from './failover.ts';

export const plannerLimits = {
  /** Default time between rounds. An application without a replica may have to wait this long for room. */
  intervalSeconds: 5,
  /** Plans begun in one round. */
  plansPerRound: 5,
  /** Pods in one plan. With as many moves under way, only waiting pods get plans, so pulls can't flood a node. */
  movesMax: failoverLimits.rebalancedPodsMax,
  /** A node gets running pods and copies only once it has been Ready this long. One that flaps fails again sooner. */
  stableMs: 60_000,
  /** A pod stays where it is for this long after a move, or an attempt at one. */
  restMs: 3_600_000,
  /** Both pods of a move are ready for this long, so that every node routes to the new one before the old one stops. */
  overlapSeconds: 3,
  /** How often a move looks at its new pod, its nodes and its budget. */
  recheckMs: 1_000,
  /** A move is given up after this time, which is a Deployment's default progress deadline. */
  moveMsMax: 600_000,
  /** An application is left alone for this long after a quota or a webhook has refused a plan for it. */
  refusedMs: 300_000,
  /** Applications, waiting pods and full nodes examined for one plan. Later rounds take the others in turn. */
  examinedMax: failoverLimits.rebalanceSetsMax,
  /** Comparisons of a pod with a node after which a search stops, because it holds the leader's thread. */
  checksMax: 50_000,
  /** Moves that are read from one answer of a policy. */
  proposalsMax: 256,
  /** Applications of which a leader remembers that they lost a ready pod. */
  rememberedMax: 10_000,
  /** A node is nearly full above this share of its memory. */
  fullShare: 0.85,
  /** A node that relieves another stays below this share. The gap keeps pods from going back and forth. */
  roomyShare: 0.7,
} as const;
