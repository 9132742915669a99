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
import { BadInput } from '../world/artefact.ts';
import type { PathEnd, SimPods } from '../world/pods.ts';
import type { RealLoop } from './loop.ts';
import { noRules, podRules } from './pod-rules.ts';
import type { Addressed } from './pod-rules.ts';

export interface PodNetwork {
  /** The faults, the pods or their containers have changed. */
  update(): void;
  /** The host has lost its rules, or can take them again. */
  onPower(host: RigHost, isOn: boolean): void;
  dropPodTraffic(node: string): Undo;
}

/** What is in force on a host since it booted. */
interface Applied {
  rules: string;
  /** By sandbox, since a delay ends with it. */
  readonly delays: Map<string, { readonly delayMs: number; readonly undo: RigUndo }>;
  turn: Promise<void>;
}

const nothingApplied = (): Applied => ({ rules: noRules, delays: new Map(), turn: Promise.resolve() });

export interface PodNetworkOptions {
  readonly hosts: readonly RigHost[];
  readonly pods: SimPods;
  readonly loop: RealLoop;
  state(): State;
  /** The id of the sandbox in which a container of the pod runs now. */
  sandboxOf(end: PathEnd): string | undefined;
}

export function createPodNetwork({ hosts, pods, loop, state, sandboxOf }: PodNetworkOptions): PodNetwork {
  const applied = new Map(hosts.map((host) => [host, nothingApplied()]));
  const droppingAll = new Map<string, number>();

  function ends(): Addressed[] {
    if (!pods.isDisturbed()) return [];
    const nodes = list<Node>(state(), resources.nodes).map((node) => ({
      node: node.metadata.name,
      addresses: [hosts.find(({ name }) => name === node.metadata.name)?.ip ?? [], gatewayOf(node)].flat(),
    }));
    const running = list<Pod>(state(), resources.pods).filter((pod) => !isEnded(pod));
    const endOf = ({ metadata, spec, status }: Pod): Addressed => ({
      node: spec.nodeName ?? '',
      pod: metadata.uid,
      addresses: status?.podIP ? [status.podIP] : [],
    });
    const all = [...nodes, ...running.filter(({ spec }) => !spec.hostNetwork).map(endOf)];
    const singled = running.find((pod) => pod.spec.hostNetwork && isSingledOut(endOf(pod), all));
    if (singled === undefined) return all;
    throw new BadInput(`pod ${singled.metadata.name} shares its node's network, so make its node the fault's target`);
  }

  /** Whether a fault treats the pod differently from its node. */
  function isSingledOut(end: PathEnd, others: readonly PathEnd[]): boolean {
    const paths = (from: PathEnd): string =>
      JSON.stringify(others.map((other) => [pods.disturbance(from, other), pods.disturbance(other, from)]));
    return paths(end) !== paths({ node: end.node });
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
    const wanted = new Map<string, { ip: string; delayMs: number }>();
    for (const end of own) {
      const [ip] = end.addresses;
      const sandbox = sandboxOf(end);
      const { delayMs } = pods.disturbance(end, { node: end.node });
      if (ip !== undefined && sandbox !== undefined && delayMs > 0) wanted.set(sandbox, { ip, delayMs });
    }
    for (const [sandbox, { delayMs, undo }] of delays) {
      if (wanted.get(sandbox)?.delayMs === delayMs) continue;
      delays.delete(sandbox);
      await undo();
    }
    for (const [sandbox, { ip, delayMs }] of wanted) {
      if (!delays.has(sandbox))
        delays.set(sandbox, { delayMs, undo: await host.slowPodLink(ip, { delayMs, lossPercent: 0 }) });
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
