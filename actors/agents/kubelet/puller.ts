// Image pulls of the whole node: a few at a time, in the order in which they were asked for.
// What always holds: at most `imagePullsMax` are under way; whoever wants an image that is waited for already
// shares that pull, given the same credentials; everyone who asked is answered once.

import { limits } from '../../../cluster/limits.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { RuntimeCall } from '../../../cluster/ports.ts';
import type { Recorder } from '../../recorder.ts';
import type { PeerServices, RuntimeResult } from '../../services.ts';
import { readPullSecrets } from './pull-secrets.ts';

/** `beganMs`: when the runtime was asked. */
export type PullDone = (result: RuntimeResult, beganMs: number) => void;

export interface Puller { pull(image: string, done: PullDone, pod?: Pod): void }

interface Pull { readonly call: RuntimeCall; readonly waiting: PullDone[]; beganMs: number | null }

export function createPuller(services: PeerServices, recorder?: Recorder): Puller {
  /** By image and credentials, in the order of their first asking. */
  const pulls = new Map<string, Pull>();

  function beginNext(): void {
    const underWay = [...pulls.values()].filter(({ beganMs }) => beganMs !== null).length;
    if (underWay >= limits.imagePullsMax) return;
    for (const [key, pull] of pulls) {
      if (pull.beganMs !== null) continue;
      pull.beganMs = services.nowMs();
      services.runtime(pull.call, (result) => end(key, pull, result));
      return beginNext();
    }
  }

  function end(key: string, pull: Pull, result: RuntimeResult): void {
    pulls.delete(key);
    for (const done of pull.waiting) done(result, pull.beganMs ?? services.nowMs());
    beginNext();
  }

  function callFor(image: string, pod: Pod | undefined): RuntimeCall {
    if (pod === undefined) return { call: 'pull', image };
    const { credentials, unusable } = readPullSecrets(services.state(), pod, image);
    if (unusable.length > 0) {
      recorder?.event(pod, 'Warning', 'FailedToRetrieveImagePullSecret', 'Unable to retrieve some image pull secrets '
        + `(${unusable.join(', ')}); attempting to pull the image may not succeed.`);
    }
    return { call: 'pull', image, ...credentials.length === 0 ? {} : { credentials } };
  }

  return {
    pull(image, done, pod) {
      const call = callFor(image, pod);
      const key = JSON.stringify(call);
      const known = pulls.get(key);
      if (known !== undefined) {
        known.waiting.push(done);
        return;
      }
      pulls.set(key, { call, waiting: [done], beganMs: null });
      beginNext();
    },
  };
}
