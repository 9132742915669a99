// An application that fences itself through the API, as CloudNativePG does. Each node has one instance, which talks
// only to its own peer and is no administrator. The primary acts for a while after each read that shows it holds the
// Lease. Whoever takes the Lease over waits that long first, so two act at once only if a read was stale.

import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Lease } from '../../../cluster/objects/types.ts';
import type { World } from '../../world/world.ts';
import type { UserClient, UserOptions } from './client.ts';
import { inProject, post } from './project.ts';

const namespace = 'elected',
  user = 'elector',
  rbac = 'rbac.authorization.k8s.io';
const key = objectKey(resources.leases, namespace, 'primary');
const actsForMs = 3_000;
/** A peer that has lost the log ends its watches within 8 s. The rest is for slow clocks and links. */
const watchLagMsMax = 20_000;

export function startElector(client: UserClient, world: World, options: UserOptions): void {
  const { random } = client,
    { nowMs, untilMs } = options,
    { history } = world.checker;
  /** By instance: until when it acts as the primary. */
  const actsUntil = new Map<number, number>();
  const committedVersion = (): number =>
    Number(history.objectAt(key, history.applied())?.metadata.resourceVersion ?? 0);

  function act(instance: number, endMs: number): void {
    if (endMs <= nowMs()) return;
    const [rival] = [...actsUntil].find(([other, ms]) => other !== instance && ms > nowMs()) ?? [];
    if (rival !== undefined) {
      world.report('one-primary', `the instances on peers ${instance} and ${rival} both acted as the primary at once`);
    }
    actsUntil.set(instance, endMs);
  }

  function run(instance: number, path: string): void {
    const own = { through: instance, as: user, diesAfterMs: 8_000 },
      identity = `instance-${instance}`;
    /** The version of the Lease with which it last took over, and when the old primary had stopped. */
    let taken = { version: '', fromMs: Infinity };
    const next = (): void => {
      if (nowMs() < untilMs) client.later(random.between(500, 2_000), read);
    };
    function read(): void {
      const askedMs = nowMs(),
        current = committedVersion();
      client.call({ ...own, method: 'GET', path }, (result) => {
        if (result?.status !== 200) return next();
        const {
          metadata: { resourceVersion },
          spec,
        } = result.object as Lease;
        if (Number(resourceVersion) < current) {
          world.report(
            'never-stale',
            `${result.peer} gave a program revision ${resourceVersion} of a Lease; expected at least ${current}, which ` +
              'was current when it asked',
          );
        }
        if (resourceVersion === taken.version && nowMs() >= taken.fromMs) act(instance, askedMs + actsForMs);
        if (spec?.holderIdentity === identity || !random.chance(1, 8 * world.plan.peers)) return next();
        const body = { metadata: { resourceVersion }, spec: { holderIdentity: identity } };
        client.call({ ...own, method: 'PATCH', patch: 'merge', path, body }, (written) => {
          if (written?.status === 200) {
            taken = { version: written.object.metadata.resourceVersion, fromMs: nowMs() + actsForMs };
          }
          next();
        });
      });
    }
    next();
  }

  /** A watch that stays open must keep up, or the program takes its silence for "no change". */
  function watch(instance: number, path: string): void {
    let shown = 0,
      isOpen = false,
      behind: { readonly version: number; readonly sinceMs: number } | null = null;
    const reopen = (): void => {
      isOpen = false;
      if (nowMs() < untilMs) client.later(2_000, () => watch(instance, path));
    };
    function look(): void {
      if (!isOpen) return;
      if (nowMs() >= untilMs) return stream.close();
      if (behind === null || shown >= behind.version || world.apiOf(instance).life?.paused !== false) {
        behind = { version: committedVersion(), sinceMs: nowMs() };
      }
      if (nowMs() - behind.sinceMs > watchLagMsMax) {
        world.report(
          'never-stale',
          `peer ${instance} kept a watch open for ${watchLagMsMax} ms without delivering revision ${behind.version}; ` +
            'expected it to deliver it or end the watch',
        );
      }
      client.later(1_000, look);
    }
    const stream = world.request(
      instance,
      { method: 'GET', path, query: 'watch=true', headers: { 'impersonate-user': user }, body: null },
      {
        answer: reopen,
        broken: reopen,
        end: reopen,
        open() {
          isOpen = true;
          look();
        },
        chunk(text) {
          for (const [, version] of text.matchAll(/"resourceVersion":"(\d+)"/g))
            shown = Math.max(shown, Number(version));
        },
      },
    );
  }

  inProject(client, options, namespace, 'kept', ({ attempt, path }) => {
    const leases = path('leases', 'coordination.k8s.io/v1'),
      metadata = { name: user };
    const rules = [{ apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['get', 'watch', 'patch'] }];
    attempt(post(path('roles', `${rbac}/v1`), { metadata, rules }), () => {});
    attempt(
      post(path('rolebindings', `${rbac}/v1`), {
        metadata,
        roleRef: { apiGroup: rbac, kind: 'Role', name: user },
        subjects: [{ kind: 'User', name: user }],
      }),
      () => {},
    );
    attempt(post(leases, { metadata: { name: 'primary' } }), () => {
      for (const { number } of world.machines) {
        run(number, `${leases}/primary`);
        watch(number, leases);
      }
    });
  });
}
