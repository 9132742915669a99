// Keeps commands from changing a cluster below the assumed feature level, which would ignore some of what they ask for.
// Reading such a cluster is allowed, so that its owner can see what to upgrade.

import { at, numberAt } from '../../cluster/objects/fields.ts';
import { assumedLevel, featureLevels, levelPath, previousRelease } from '../../cluster/release.ts';
import type { HttpRequest, HttpResponse } from '../../sdk/environment.ts';

export class OldCluster extends Error {}

/** Rejects with `OldCluster` if `write` must not be sent. `read` sends a GET to the same cluster. */
export type LevelCheck = (write: HttpRequest, read: Read) => Promise<void>;
type Read = (path: string) => Promise<HttpResponse>;

/** It asks the cluster only once, unless that gets no answer. */
export function createLevelCheck(): LevelCheck {
  let asked: Promise<number | undefined> | undefined;
  return async ({ path }, read) => {
    // This is how a cluster that is held at an old level leaves it.
    if (path === '/shoal/v1/upgrade') return;
    asked ??= readLevel(read, path).catch((error: unknown) => {
      asked = undefined;
      throw error;
    });
    const level = await asked;
    if (level === undefined || level >= assumedLevel) return;
    const { version } = previousRelease;
    throw new OldCluster(
      `nothing was changed: the cluster is at feature level ${level}, and this command needs ${assumedLevel}. ` +
        `Upgrade it to ${version} with that release's command, and then run \`shoal upgrade finish\``,
    );
  };
}

async function readLevel(read: Read, writtenPath: string): Promise<number | undefined> {
  const { status, body } = await read(levelPath);
  return status === 200 ? numberAt(JSON.parse(body), 'level') : readLevelOfOlderMember(read, writtenPath);
}

/** Undefined if the member doesn't tell this user. The status needs no quorum, but a colleague may not read it. */
async function readLevelOfOlderMember(read: Read, writtenPath: string): Promise<number | undefined> {
  const status = await read('/shoal/v1/status');
  if (status.status === 200) return levelInStatus(JSON.parse(status.body));
  const namespace = /\/namespaces\/([^/?]+)/.exec(writtenPath)?.[1];
  if (status.status !== 403 || namespace === undefined) return undefined;
  const facts = await read(`/shoal/v1/deploy/${namespace}`);
  return facts.status === 200 ? numberAt(JSON.parse(facts.body), 'level') : undefined;
}

/** Reads the status of a peer of any release. */
export function levelInStatus(status: unknown): number | undefined {
  // A peer also omits `upgrade` if computing it has failed, but only the first release has no `probesPaths` either.
  const isOfFirstRelease = at(status, 'upgrade') === undefined && at(status, 'probesPaths') === undefined;
  return isOfFirstRelease ? featureLevels.initial : numberAt(status, 'upgrade.level');
}
