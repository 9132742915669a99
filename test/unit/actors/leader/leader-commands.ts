// The commands of the transcripts that drive a `leader-world`: what a user, a kubelet and gossip do, and
// what is written for it.

import { handle } from '../../../../cluster/api/handle.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Condition, KubeEvent, KubeObject, Status } from '../../../../cluster/objects/types.ts';
import type { Liveness } from '../../../../cluster/protocol/gossip.ts';
import { requestId } from '../../../../cluster/ids.ts';
import type { OutboundFailure } from '../../../../cluster/ports.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { canonicalText } from '../../../../cluster/canonical.ts';
import { stringify } from 'yaml';
import type { TranscriptCommand } from '../../../transcript.ts';
import { createAnswering } from '../../cluster/api/answering.ts';
import {
  addNode, create, createWorld, endPod, kubelet, keyAt, patch, remove, resourceOf, tell,
} from './leader-world.ts';
import type { World } from './leader-world.ts';
import { exitPod, fullName } from './leader-pods.ts';

/** A fresh world with the initial namespaces, and a leader in it; `more` adds commands of its own. */
export function commands(more?: (world: World, command: TranscriptCommand) => string | null) {
  const world = createWorld();
  world.lead();
  world.run(1_000);
  const answering = createAnswering();
  world.outbound = (call) => answering.outbound(call);
  let kinds: readonly string[] = [];
  return (command: TranscriptCommand): string => {
    const own = more?.(world, command) ?? null;
    if (own !== null) return own;
    const { name, words, options } = command;
    if (name === 'show') {
      kinds = words;
      return `shows ${words.join(', ')}`;
    }
    if (name === 'answers') return answering.set(command);
    const said = carryOut(world, command);
    if (said !== null) return said;
    // Whatever was done, the world is given time to answer.
    const told = tell(
      world.run(Number(options['ms'] ?? (name === 'run' ? words[0] : undefined) ?? 500)),
      kinds,
    );
    return `${answering.asked()}${told}` || 'silence';
  };
}

/** Text that is the whole answer; null: the world runs on and tells. */
function carryOut(world: World, command: TranscriptCommand): string | null {
  const { name, words, options, input } = command;
  const [first = '', second = ''] = words;
  const namespace = options['namespace'] ?? (words.includes('all') ? '' : 'default');
  switch (name) {
    case 'run': return null;
    case 'nodes':
      for (let n = Number(options['from'] ?? 1); n <= Number(options['to'] ?? first); n++)
        addNode(world, n, options);
      return null;
    case 'create': return create(world, input) || null;
    case 'patch': {
      const of = first === 'pods' ? fullName(world, second) : second;
      return patch(world, first, of, input, namespace) || null;
    }
    case 'delete': return remove(world, first, second, {
      foreground: words.includes('foreground'), orphan: words.includes('orphan'),
    }, namespace) || null;
    case 'evict': return evict(world, first, namespace);
    case 'kubelet': return kubelet(world, Number(options['count'] ?? 1_000), words), null;
    case 'end': return endPod(world, first, second as 'Failed'), null;
    case 'exit': return exitPod(world, first, Number(second)), null;
    case 'restarted': return exitPod(world, first, 1, Number(second)), null;
    case 'gossip':
      world.setLiveness(first, second as Liveness, options['ready'] !== 'no', options['reason'] ?? '');
      return null;
    case 'lead': return world.lead(), null;
    case 'server': return answerWith(world, first), 'ready';
    case 'get': return table(world, first, namespace);
    case 'yaml': return yamlOf(world, first, second, namespace);
    case 'conditions': return conditionsOf(world, first, second, namespace);
    case 'events': return eventsOf(world);
    default: throw new Error(`no command ${name}`);
  }
}

/** As `kubectl drain` does, on any peer. Null: it goes. */
function evict(world: World, first: string, namespace: string): string | null {
  const { services, state } = world, name = fullName(world, first);
  const uri = `/api/v1/namespaces/${namespace}/pods/${name}/eviction`;
  const result = handle({
    id: requestId('evict'), method: 'POST', path: uri, query: '',
    headers: { 'content-type': 'application/json' },
    body: new TextEncoder().encode(JSON.stringify({ metadata: { name } })),
    user: { name: 'kubernetes-admin', groups: ['system:masters'] },
  }, state, {
    nowWallMs: services.wallMs(), uid: () => services.newUid(), suffix: () => 'bcdfg',
    peer: { ready: true, notReadyReason: '', serverAddress: '' },
  });
  if (result.type === 'command') {
    const outcome = world.write(result.ops);
    return outcome.ok ? null : outcome.refusal.message;
  }
  if (result.type !== 'response') throw new Error(`an eviction is no ${result.type}`);
  const { code, message, details } = JSON.parse(result.response.body) as Status;
  return [`${code} ${message}`, ...(details?.causes ?? []).map((cause) => `  ${cause.message}`)].join('\n');
}

/** Every server of the users' own answers with this status, or is not heard for this reason. */
function answerWith(world: World, what: string): void {
  const status = Number(what);
  world.outbound = ({ addresses: [address = { host: '', port: 0 }] }) => status > 0
    ? { ok: true, status, headers: {}, body: new Uint8Array() }
    : { ok: false, failure: { reason: what as OutboundFailure['reason'], address, detail: 'EOF' } };
}

function table(world: World, plural: string, namespace: string): string {
  const objects = list<KubeObject>(world.state, resourceOf(plural), plural === 'nodes' ? '' : namespace);
  const told = tell(objects.map((object) => ({
    type: 'ADDED', key: keyOf(resourceOf(plural), object), revision: 0 as never, object, previous: null,
  })), []);
  return told.replaceAll('+ ', '') || 'none';
}

/** The parts of an object that have a meaning here: no ids, no versions. */
function yamlOf(world: World, plural: string, name: string, namespace: string): string {
  const object = get<KubeObject>(world.state, keyAt(resourceOf(plural), name, namespace));
  if (object === null) return 'none';
  const { labels, annotations, finalizers, ownerReferences } = object.metadata;
  const { metadata: _, apiVersion: __, kind: ___, ...rest } = object;
  const shown: unknown = JSON.parse(
    canonicalText({
      labels,
      annotations,
      finalizers,
      owners: ownerReferences?.map((one) => `${one.kind} ${one.name}`),
      ...rest,
    }),
  );
  return stringify(shown, { aliasDuplicateObjects: false });
}

function conditionsOf(world: World, plural: string, name: string, namespace: string): string {
  const object = get(world.state, keyAt(resourceOf(plural), name, namespace));
  const { status } = (object ?? {}) as { status?: { conditions?: readonly Condition[] } };
  const { conditions = [] } = status ?? {};
  return conditions.map(({ type, status: is, reason, message, lastTransitionTime = '' }) =>
    `${type} ${is} since ${lastTransitionTime.slice(11, -1)}, ${reason}: ${message}`).join('\n') || 'none';
}

function eventsOf(world: World): string {
  return (
    list<KubeEvent>(world.state, resources.events)
      .map(
        ({ type, reason, message, count, involvedObject: { kind = '', name } }) =>
          `${type} ${reason} ${kind.toLowerCase()}/${name} x${count}: ${message}`,
      )
      .sort()
      .join('\n') || 'none'
  );
}
