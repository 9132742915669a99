// A container gets the cards that it asks for and no others, and a held card has no other user (docs/guides/gpus.md).

import type { ContainerFact } from '../../../../cluster/ports.ts';
import { hasSimulatedCards } from '../../ports/gpus.ts';
import { allContainers, podOf } from '../facts/objects.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'devices-as-told';

export function auditGpus({ report, equipment }: AuditContext): Audit {
  if (equipment.devices === undefined) return {};
  const given = new Map<string, { readonly cards: readonly string[]; readonly isHeld: boolean }>();
  const keyOf = ({ pod, name }: Pick<ContainerFact, 'pod' | 'name'>): string => `${pod.uid}/${name}`;
  return {
    runtimeCall(node, call) {
      if (call.call !== 'create-container') return;
      const { name, cdiDevices: cards = [] } = call.container;
      const pod = podOf(node.view(), call.container.pod);
      if (!pod || !hasSimulatedCards(node.name)) return;
      const limits = allContainers(pod).find((each) => each.name === name)?.resources?.limits;
      const held = Number(limits?.['nvidia.com/gpu'] ?? 0);
      const wanted = held + Number(limits?.['shoal.dev/shared-gpu'] ?? 0);
      const takesAll = wanted > 0 && pod.metadata.annotations?.['shoal.dev/gpu-needs']?.includes('"all"') === true;
      if (cards.length > 0) given.set(keyOf(call.container), { cards, isHeld: held > 0 });
      if (takesAll ? cards.length === 0 : cards.length !== wanted)
        report(oracle, `${node.name} gave container ${name} of ${pod.metadata.name} ${cards.length} of ${wanted} GPUs`);
    },
    container(node, what, container) {
      const own = given.get(keyOf(container));
      if (what !== 'started' || own === undefined) return;
      for (const other of node.host.inspect().containers) {
        const theirs = given.get(keyOf(other));
        if (other.state !== 'running' || other.id === container.id || !(own.isHeld || theirs?.isHeld)) continue;
        const card = theirs?.cards.find((each) => own.cards.includes(each));
        if (card !== undefined)
          report(oracle, `on ${node.name}, ${container.pod.name} and ${other.pod.name} both use the held ${card}`);
      }
    },
  };
}
