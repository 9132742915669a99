// Limits on how often the planner moves pods, how soon, and how many.

import { failoverLimits } from './failover.ts';

export const plannerLimits = {
  /**
   * The default time between the planner's runs (rounds). An application with no running replica may wait this long
   * before the planner makes room for it.
   */
  intervalSeconds: 5,
  /** The most plans that one run of the planner starts. */
  plansPerRound: 5,
  /**
   * The most pods that one plan moves. While this many moves are in progress, the planner only makes room for pending
   * pods, so that image pulls can't flood a node.
   */
  movesMax: failoverLimits.rebalancedPodsMax,
  /** Pods and volume copies move to a node only once it has been Ready this long, which rules out flapping nodes. */
  stableMs: 60_000,
  /** After moving a pod, or trying to, the planner leaves the pod alone for this long. */
  restMs: 3_600_000,
  /**
   * How long a move's old and new pods must both be ready, so that every node routes to the new one before the old one
   * stops.
   */
  overlapSeconds: 3,
  /** How often the planner rechecks a move's new pod, nodes and disruption budget. */
  recheckMs: 1_000,
  /** A move is given up after this time, which is a Deployment's default progress deadline. */
  moveMsMax: 600_000,
  /** An application is left alone for this long after a quota or a webhook has refused a plan for it. */
  refusedMs: 300_000,
  /** The most applications, pending pods and full nodes that one search examines. Later rounds examine the rest. */
  examinedMax: failoverLimits.rebalanceSetsMax,
  /** A search stops after this many pod-to-node checks, because it blocks the leader's event loop. */
  checksMax: 50_000,
  /** The most moves that are read from one result of a scheduling policy's `plan`. */
  proposalsMax: 256,
  /** The most applications in the leader's history of lost ready pods. */
  rememberedMax: 10_000,
  /** A node is nearly full above this share of its memory. */
  fullShare: 0.85,
  /**
   * A node that takes pods from a full node must stay below this share. The gap to `fullShare` keeps pods from moving
   * back and forth.
   */
  roomyShare: 0.7,
} as const;
