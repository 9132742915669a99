// Keeps the cuts, losses and delays of pods in force on real hosts, while pods come and go and hosts reboot.

import { isEnded } from '../../cluster/objects/kinds/pod-state.ts';
import { textAt } from '../../cluster/objects/fields.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../cluster/objects/types.ts';
import { list } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import type { RigHost, Undo as RigUndo } from '../../runtime/rig/types.ts';
import { adjust } from '../scenario/runner/overlap.ts';
import type { Undo } from '../scenario/runner/overlap.ts';
import type { SimPods } from '../world/pods.ts';
import type { RealLoop } from './loop.ts';
import { noRules, podRules } from './pod-rules.ts';
import type { Addressed } from './pod-rules.ts';

export interface PodNetwork {
  /** The faults or the pods have changed. */
  update(): void;
  /** The host has lost its rules, or can take them again. */
  onPower(host: RigHost, isOn: boolean): void;
  dropPodTraffic(node: string): Undo;
}

/** What is in force on a host since it booted. */
interface Applied {
  rules: string;
  /** By the pod's address. */
  readonly delays: Map<string, { readonly delayMs: number; readonly undo: RigUndo }>;
  turn: Promise<void>;
}

const nothingApplied = (): Applied => ({ rules: noRules, delays: new Map(), turn: Promise.resolve() });

export function createPodNetwork(
  hosts: readonly RigHost[],
  pods: SimPods,
  state: () => State,
  loop: RealLoop,
): PodNetwork {
  const applied = new Map(hosts.map((host) => [host, nothingApplied()]));
  const droppingAll = new Map<string, number>();

  function ends(): Addressed[] {
    if (!pods.isDisturbed()) return [];
    const nodes = list<Node>(state(), resources.nodes).map((node) => ({
      node: node.metadata.name,
      addresses: [hosts.find(({ name }) => name === node.metadata.name)?.ip ?? [], gatewayOf(node)].flat(),
    }));
    const running = list<Pod>(state(), resources.pods).filter((pod) => !isEnded(pod) && !pod.spec.hostNetwork);
    return [
      ...nodes,
      ...running.map(({ metadata, spec, status }) => ({
        node: spec.nodeName ?? '',
        pod: metadata.uid,
        addresses: status?.podIP ? [status.podIP] : [],
      })),
    ];
  }

  async function applyRules(host: RigHost, known: Applied, all: readonly Addressed[]): Promise<void> {
    const rules = podRules(host.name, all, pods.disturbance, droppingAll.has(host.name));
    if (rules === known.rules) return;
    const { code, stderr } = await host.run(['nft', '-f', '-'], rules);
    if (code !== 0) throw new Error(`the fault of pods on ${host.name} failed: ${stderr.trim()}`);
    known.rules = rules;
  }

  async function applyDelays(host: RigHost, { delays }: Applied, all: readonly Addressed[]): Promise<void> {
    const own = all.filter(({ node, pod }) => node === host.name && pod !== undefined);
    const wanted = new Map(own.map((end) => [end.addresses[0], pods.disturbance(end, { node: end.node }).delayMs]));
    for (const [ip, { delayMs, undo }] of delays) {
      if (wanted.get(ip) === delayMs) continue;
      delays.delete(ip);
      await undo();
    }
    for (const [ip, delayMs] of wanted) {
      if (ip === undefined || delayMs === 0 || delays.has(ip)) continue;
      delays.set(ip, { delayMs, undo: await host.slowPodLink(ip, { delayMs, lossPercent: 0 }) });
    }
  }

  async function apply(host: RigHost, known: Applied): Promise<void> {
    const all = ends();
    try {
      if (applied.get(host) !== known) return;
      await applyRules(host, known, all);
      await applyDelays(host, known, all);
    } catch (error) {
      // Whatever runs on a host fails when its power is cut.
      if (applied.get(host) === known && host.isOn) throw error;
    }
  }

  function update(): void {
    for (const [host, known] of applied) {
      known.turn = known.turn.then(() => apply(host, known));
      loop.spawnOnTime(`a fault of pods on ${host.name}`, known.turn);
    }
  }

  return {
    update,
    onPower(host, isOn) {
      if (isOn) applied.set(host, nothingApplied());
      else applied.delete(host);
      update();
    },
    dropPodTraffic(node) {
      adjust(droppingAll, node, 1);
      update();
      return () => {
        adjust(droppingAll, node, -1);
        update();
      };
    },
  };
}

/** A node has the first address of its pods' subnet. */
function gatewayOf(node: Node): string[] {
  const [, prefix, last] = /^(\d+\.\d+\.\d+\.)(\d+)\//.exec(textAt(node, 'spec.podCIDR')) ?? [];
  return prefix === undefined ? [] : [`${prefix}${Number(last) + 1}`];
}
