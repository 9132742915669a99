// A container gets as many devices as it asks for, and shares none with another pod (docs/guides/pods.md).

import type { ContainerFact } from '../../../../cluster/ports.ts';
import { pluginResource } from '../../ports/devices.ts';
import { allContainers, podOf } from '../facts/objects.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'devices-as-told';

export function auditDevices({ report, equipment }: AuditContext): Audit {
  if (equipment.devices === undefined) return {};
  const given = new Map<string, readonly string[]>();
  const keyOf = ({ pod, name }: Pick<ContainerFact, 'pod' | 'name'>): string => `${pod.uid}/${name}`;
  return {
    runtimeCall(node, call) {
      if (call.call !== 'create-container') return;
      const { name, devices = [] } = call.container;
      const pod = podOf(node.view(), call.container.pod);
      const wanted = pod && allContainers(pod).find((each) => each.name === name)?.resources?.limits?.[pluginResource];
      if (!wanted) return;
      given.set(
        keyOf(call.container),
        devices.map(({ source }) => source),
      );
      if (devices.length !== Number(wanted)) {
        report(
          oracle,
          `${node.name} gave container ${name} of ${pod.metadata.name} ${devices.length} of ${wanted} devices`,
        );
      }
    },
    container(node, what, container) {
      const own = given.get(keyOf(container));
      if (what !== 'started' || own === undefined) return;
      for (const other of node.host.inspect().containers) {
        if (other.state !== 'running' || other.id === container.id) continue;
        const shared = given.get(keyOf(other))?.find((path) => own.includes(path));
        if (shared !== undefined)
          report(oracle, `on ${node.name}, ${container.pod.name} and ${other.pod.name} both use ${shared}`);
      }
    },
  };
}
