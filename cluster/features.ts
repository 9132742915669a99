// The features that stay off until every node runs this release. Code checks `supports(state, feature)`. A check lives
// for one release, because the next one assumes this level: delete the features and their checks when it begins.
// The manual's page of feature levels is generated from this file.

import { finishUpgradeHint, thisRelease } from './release.ts';

export interface Gate {
  /** The level of the release in development. A released level gains no features. */
  readonly level: number;
  /** The feature's description in the manual. Its links are relative to docs/reference/. */
  readonly help: string;
}

/** In alphabetical order. */
export const features = {
  'closed-projects': {
    level: 12,
    help: 'A deployment [closes its project](../guides/isolation.md#network) to the others.',
  },
  'compose-jobs': {
    level: 12,
    help: "Compose's [`pre_start`](deploying.md#pre_start) and [`jobs`](../guides/schedules.md#composes-jobs).",
  },
  'default-replication': {
    level: 12,
    help: 'A claim without a class is [replicated](../guides/storage.md#which-class-a-claim-gets).',
  },
  'deleted-volumes': {
    level: 12,
    help: 'Keeping the data of [any deleted claim](../guides/storage.md#deleted-data) for seven days, and [restore points without a repository](backups.md#without-a-repository).',
  },
  gpus: { level: 12, help: 'Nodes offer their GPUs, and services share them.' },
  'global-services': { level: 12, help: 'A compose service [on every node](deploying.md#a-service-on-every-node).' },
  'gateway-api': { level: 12, help: "Shoal's [Gateway](../guides/gateway-api.md) for HTTPRoutes." },
  'early-stops': {
    level: 12,
    help: 'An old pod [stops as soon as it has no clients](ingress.md#drains), instead of after five seconds.',
  },
  'hidden-values': {
    level: 12,
    help: "Variables' values in health checks and hooks [go into the service's Secret](deploying.md#variables-and-secrets).",
  },
  'kept-connections': { level: 12, help: 'Traefik [keeps its connections to pods](ingress.md#connections-to-pods).' },
  'lone-workers': {
    level: 12,
    help: 'A [lone worker](deploying.md#lone-workers) of a compose project never runs twice.',
  },
  'mounted-growth': {
    level: 12,
    help: 'Replicated volumes [grow while they are mounted](../guides/replicated-volumes.md#growing-a-volume), and some by themselves.',
  },
  'port-ranges': { level: 12, help: 'A [range of ports](deploying.md#ranges-of-ports) is published as one.' },
  'private-ports': {
    level: 12,
    help: '[Published ports that admit only private networks](deploying.md#who-may-connect), and load balancers without node ports.',
  },
  'public-tunnels': {
    level: 12,
    help: '[WireGuard between nodes that share a public subnet](../operating/wireguard.md#public-subnets).',
  },
  'single-writers': {
    level: 12,
    help: 'A single replica [takes turns](../guides/storage.md#updating-a-deployment) on a local claim too, and overlaps its predecessor only if both allow two writers.',
  },
  'site-options': {
    level: 12,
    help: "A site's [allowlist and sign-in](../guides/guards.md), and the middlewares in Traefik's labels.",
  },
  'swarm-names': { level: 12, help: "Swarm's [templates and service names](deploying.md#swarms-templates-and-names)." },
  'withheld-routes': {
    level: 12,
    help: "Withholding the routes of an Ingress with [another controller's guard](ingress.md#guards-of-other-controllers).",
  },
} as const satisfies Record<string, Gate>;

export type Feature = keyof typeof features;

const gates: Readonly<Record<string, Gate>> = features;
export const levelOfFeature = (feature: Feature): number => gates[feature]?.level ?? thisRelease.maxLevel;

export const levelSupports = (level: number, feature: Feature): boolean => level >= levelOfFeature(feature);

/** Completes a sentence such as "drills need …". */
export const neededLevel = (feature: Feature): string =>
  `feature level ${levelOfFeature(feature)}; ${finishUpgradeHint}`;
