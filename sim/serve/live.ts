// Starts a scenario's cluster for real clients: it has today's date, a CA and token keys, and answers `kubectl exec`.

import { randomUUID } from 'node:crypto';
import type { FoundingObject } from '../../actors/core/core.ts';
import { controllerNames } from '../../actors/leader/leader.ts';
import { authorityName, peerSecrets } from '../../cluster/api/access/authority.ts';
import { foundingKeys, tokenKeysResource } from '../../cluster/api/access/keys.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { list } from '../../cluster/state/query.ts';
import { installedDescriptions } from '../../runtime/api/descriptions.ts';
import type { ExecRule } from '../scenario/file/schema.ts';
import type { ExecResult } from '../world/ports/containers/flows.ts';
import { simNetworkConfig } from '../world/ports/pod-network.ts';
import { applyManifests } from '../scenario/runner/manifests/apply.ts';
import { withCluster } from '../scenario/runner/simulated/cluster.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { hostController } from '../scenario/runner/simulated/controllers.ts';
import { prepareNodes, waitUntil } from '../scenario/runner/setup.ts';
import type { Scenario } from '../scenario/file/load.ts';
import type { Credentials } from './credentials.ts';
import { withLoopback } from './loopback.ts';
import { createPace } from './pace.ts';
import type { Pace } from './pace.ts';

export interface LiveOptions {
  readonly credentials: Credentials;
  /** Told of each command run in a pod that no `exec` rule of the scenario matches. */
  readonly onUnscriptedExec?: (command: string) => void;
  /** Is kept filled with the calls to real webhooks that await their answer. */
  readonly calls?: Set<string>;
  /** Like envtest: only the API runs, and there are no Nodes. */
  readonly isApiOnly?: boolean;
}

/** The controllers whose work Kubernetes' API server does itself. */
const apiControllers = new Set([
  'bootstrap',
  'default-roles',
  'default-flows',
  'priority-classes',
  'definition',
  'apiservices',
  'availability',
  'event-ttl',
]);

const apiOnlyConfig = {
  isApiOnly: true,
  paused: ['nodes', 'scheduler', ...controllerNames.filter((name) => !apiControllers.has(name))],
};

/** Calls `script` once the nodes are ready and the manifests applied. Time runs flat out until it starts the pace. */
export function withLiveCluster<T>(
  scenario: Scenario,
  options: LiveOptions,
  script: (cluster: Cluster, pace: Pace) => Promise<T>,
): Promise<T> {
  const pace = createPace(),
    descriptions = installedDescriptions();
  // Many charts select Linux nodes.
  const nodes = scenario.nodes.map((node) => ({
    ...node,
    labels: { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64', ...node.labels },
  }));
  return withCluster(
    { ...scenario, nodes },
    async (cluster) => {
      await (options.isApiOnly ? waitUntil(cluster, () => hasApiService(cluster)) : prepareNodes(cluster));
      await applyManifests(cluster, scenario.manifests);
      for (const controller of scenario.controllers) hostController(cluster, controller, () => {});
      return script(cluster, pace);
    },
    {
      pace: pace.next,
      epochMs: Date.now(),
      config: {
        founding: foundingObjects(options.credentials),
        ...(descriptions && { descriptions }),
        ...(options.isApiOnly && apiOnlyConfig),
      },
      host: { exec: createExec(scenario.exec, options.onUnscriptedExec) },
      outbound: (port, deliver) =>
        withLoopback(
          port,
          (event) => {
            deliver(event);
            pace.nudge();
          },
          options.calls,
        ),
    },
  );
}

/** It is created after the initial namespaces. */
const hasApiService = (cluster: Cluster): boolean => list(cluster.state(), resources.services).length > 0;

function foundingObjects({ authority: { cert, key } }: Credentials): FoundingObject[] {
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: authorityName },
    type: 'kubernetes.io/tls',
    data: { 'tls.crt': btoa(cert), 'tls.key': btoa(key) },
  };
  return [
    simNetworkConfig,
    { resource: peerSecrets, object: secret },
    { resource: tokenKeysResource, object: foundingKeys(randomUUID, Date.now()) },
  ];
}

/**
 * Answers commands run in simulated pods from a scenario's `exec` rules, since no image really runs.
 * A command that matches no rule succeeds and prints nothing.
 */
function createExec(
  rules: readonly ExecRule[],
  onUnscripted?: (command: string) => void,
): (command: readonly string[]) => ExecResult {
  return (words) => {
    const command = words.join(' ');
    const rule = rules.find(({ contains }) => command.includes(contains));
    if (rule === undefined) onUnscripted?.(command);
    return rule ?? { stdout: '', stderr: '', exitCode: 0 };
  };
}
