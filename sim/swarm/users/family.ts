// Owners and what they own, made by hand: ConfigMaps that refer to another by uid, whose deletion takes them
// along, waits for them, or lets go of them; the second child of some has a guardian too, who stays and keeps
// it; the first child of some has a pod, which takes its time to go; some parents get a namesake as soon as
// they are gone, and a child that comes too late. It brings out what a collector of garbage misses, what it
// takes that is not garbage, and what it leaves to run on.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import { attempting } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface FamilyOptions extends UserOptions {
  readonly name: string;
}

const home = '/api/v1/namespaces/default', path = `${home}/configmaps`;
const thinkMsMin = 100, thinkMsMax = 3_000;
const children = ['first', 'second'] as const;
const policies = ['Background', 'Background', 'Foreground', 'Orphan'] as const;

export function startFamily(client: UserClient, { name, untilMs, nowMs }: FamilyOptions): void {
  const { random } = client, attempt = attempting(client, { untilMs, nowMs });
  let generation = 0, guardian: KubeObject | null = null, kept = false;

  const think = (work: () => void): void => client.later(random.between(thinkMsMin, thinkMsMax), work);

  /** Who outlives all parents. */
  function appoint(): void {
    attempt({ method: 'POST', path, body: mapOf(`${name}-guardian`, name, []) }, () => {
      attempt({ method: 'GET', path: `${path}/${name}-guardian` }, ({ status, object }) => {
        if (status === 200) guardian = object;
        think(found);
      });
    });
  }

  function found(): void {
    generation += 1;
    kept = guardian !== null && random.chance(1, 3);
    const parent = `${name}-${generation}`;
    attempt({ method: 'POST', path, body: mapOf(parent, name, []) }, () => {
      // It may be there from an attempt whose answer was lost: only its uid tells which it is.
      attempt({ method: 'GET', path: `${path}/${parent}` }, ({ status, object }) => {
        if (status !== 200) return think(found);
        bear(object, [...children]);
      });
    });
  }

  function bear(parent: KubeObject, left: string[]): void {
    const child = left.shift();
    if (child === undefined) {
      return random.chance(1, 4) ? marry(parent) : think(() => part(parent));
    }
    const owners = kept && guardian !== null && left.length === 0 ? [parent, guardian] : [parent];
    const body = mapOf(`${parent.metadata.name}-${child}`, name, owners);
    attempt({ method: 'POST', path, body }, () => bear(parent, left));
  }

  /** A third generation. */
  function marry(parent: KubeObject): void {
    const child = `${parent.metadata.name}-${children[0]}`;
    attempt({ method: 'GET', path: `${path}/${child}` }, ({ status, object }) => {
      if (status !== 200) return think(() => part(parent));
      const body = podOf(`${child}-pod`, name, object);
      attempt({ method: 'POST', path: `${home}/pods`, body }, () => think(() => part(parent)));
    });
  }

  function part(parent: KubeObject): void {
    const { metadata } = parent;
    const propagationPolicy = policies[random.below(policies.length)] ?? 'Background';
    const body = { kind: 'DeleteOptions', apiVersion: 'v1', propagationPolicy };
    attempt({ method: 'DELETE', path: `${path}/${metadata.name}`, body }, () => {
      // A namesake has another uid, and no children.
      if (random.chance(1, 3)) {
        const late = mapOf(`${metadata.name}-late`, name, [parent]);
        attempt({ method: 'POST', path, body: mapOf(metadata.name, name, []) }, ({ status }) => {
          if (status === 201) attempt({ method: 'POST', path, body: late }, () => undefined);
        });
      }
      if (propagationPolicy !== 'Orphan' && !kept) return think(found);
      // Who was let go of is on its own: an orphan or, while it is being let go of, a child; so is a ward.
      think(() => {
        for (const child of children) {
          attempt({ method: 'DELETE', path: `${path}/${metadata.name}-${child}` }, () => undefined);
        }
        think(found);
      });
    });
  }

  think(appoint);
}

const referenceTo = ({ metadata: { name, uid } }: KubeObject): unknown =>
  ({ apiVersion: 'v1', kind: 'ConfigMap', name, uid, blockOwnerDeletion: true });

const mapOf = (name: string, family: string, owners: readonly KubeObject[]): unknown => ({
  apiVersion: 'v1', kind: 'ConfigMap', data: { of: family },
  metadata: { name, labels: { family }, ownerReferences: owners.map(referenceTo) },
});

function podOf(name: string, family: string, owner: KubeObject): unknown {
  const container = {
    name: 'one', image: 'shoal/family:1', env: [{ name: 'SIM_IGNORE_TERM', value: '1' }],
    resources: { requests: { cpu: '10m' } },
  };
  return {
    apiVersion: 'v1', kind: 'Pod',
    metadata: { name, labels: { family }, ownerReferences: [referenceTo(owner)] },
    spec: { terminationGracePeriodSeconds: 2, containers: [container] },
  };
}
