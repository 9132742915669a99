// The pods that may stay on a lost node for the default toleration, which is longer than a plan's bound.

import { limits } from '../../../../cluster/limits.ts';
import { isOutageKey, isReplaceable } from '../../../../cluster/objects/records/applications/outages.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';

/** The uids of the lost nodes' pods that are meant to stay. */
export function toleratingPods(state: State, lost: readonly string[]): ReadonlySet<string> {
  const pods = lost
    .flatMap((node) => podsOnNode(state, node))
    .filter((pod) => isActive(pod) && (!isReplaceable(pod) || hasLongToleration(pod)));
  return new Set(pods.map(({ metadata }) => metadata.uid));
}

/** A replica has one if it was created as a bare pod and adopted later. */
const hasLongToleration = ({ spec }: Pod): boolean =>
  (spec.tolerations ?? []).some(
    ({ key, tolerationSeconds = 0 }) => isOutageKey(key) && tolerationSeconds >= limits.defaultTolerationSeconds,
  );
