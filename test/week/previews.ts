// Plays and judges the previews of a team's week.
//
// A step `{ preview, name, faults }` is a branch's job that will `open` and deploy a preview or `close` it, or an
// administrator who will `keep` it. With `expire`, the clocks jump by `jumpMs`, and the team waits out the lifetime.

import { previewLimits } from '../../cluster/limits/previews.ts';
import { get, list } from '../../cluster/state/query.ts';
import { grantAccess } from '../../runtime/admin/access.ts';
import { project } from './shop.ts';
import { demand } from './violation.ts';

const lifetimeMs = previewLimits.lifetimeMsMin;
const closingMsMax = 90_000;
const lookMs = 5_000;
/** It fits the pattern, but an administrator has made it. */
const lookalike = `${project}-pr-manual`;

/** `type` runs a command as a deployer, for a project. */
export function createPreviews(cluster, type) {
  const { client, loop } = cluster;
  /** By namespace: until when it must exist. */
  const owed = new Map();

  const namespace = (name) => get(cluster.state(), `core/namespaces//${name}`);
  const isOpen = (name) => namespace(name) !== null && namespace(name).metadata.deletionTimestamp === undefined;

  async function start() {
    await cluster.reportPodNetworks();
    const previews = { pattern: `${project}-pr-*`, domains: ['*.pr.example.com'], lifetimeMs };
    await grantAccess(client, { name: 'previews', previews }, 600_000);
    await client.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: lookalike } });
    for (const name of [project, lookalike]) owed.set(name, Infinity);
    cluster.watch(lookMs, () => {
      for (const [name, untilMs] of owed)
        demand(loop.now() >= untilMs || isOpen(name), 'team/early-expiry', `${name} was deleted before its time`);
    });
  }

  /** The namespaces and volumes of the previews that nobody keeps. */
  const leftovers = () =>
    [
      ...list(cluster.state(), 'core/namespaces').map(({ metadata }) => metadata.name),
      ...list(cluster.state(), 'core/persistentvolumes').map(({ spec }) => spec.claimRef.namespace),
    ].filter((name) => name.startsWith(project) && owed.get(name) !== Infinity);

  const steps = {
    async open({ name, faults }) {
      const untilMs = namespace(name) === null ? loop.now() + lifetimeMs : (owed.get(name) ?? 0);
      if ((await type({ line: `preview open ${name}`, faults }, 'branch', name)).code !== 0) return;
      owed.set(name, untilMs);
      const { code, isDisturbed } = await type({ line: `deploy -p ${name} --yes` }, 'branch', name);
      demand(code === 0 || isDisturbed || loop.now() > untilMs, 'team/preview', `${name} could not be deployed`);
    },
    async close({ name, faults }) {
      if (owed.get(name) !== Infinity) owed.delete(name);
      const { code, isDisturbed } = await type({ line: `preview close ${name}`, faults }, 'branch', name);
      demand(code !== 0 || isDisturbed || namespace(name) === null, 'truth/preview', `${name} was said to be closed`);
    },
    async keep({ name }) {
      if (isOpen(name) && (await type({ line: `preview keep ${name}` })).code === 0) owed.set(name, Infinity);
    },
    async expire({ jumpMs }) {
      cluster.advanceWallClocks(jumpMs);
      const isClean = await cluster.within(lifetimeMs + closingMsMax, () => leftovers().length === 0);
      demand(isClean, 'team/no-expiry', `${leftovers()} or its volume has outlasted its lifetime`);
    },
  };

  async function play(step) {
    if (owed.size === 0) await start();
    await steps[step.preview](step);
  }

  return { play };
}
