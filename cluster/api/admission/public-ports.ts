// PublicPorts: refuses a Service that would be more open than it says, because a peer or the command that writes it is
// of release 0.11.0.

import { neededLevel } from '../../features.ts';
import { listsPublicPorts, portsFor } from '../../objects/network/public-ports.ts';
import type { Audience } from '../../objects/network/public-ports.ts';
import { nameOfPort } from '../../objects/network/service-claims.ts';
import { resources } from '../../objects/objects.ts';
import type { Service } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { supports } from '../../state/level.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

export function checkPublicPorts(write: Admission): Problem | null {
  const { route, state } = write.writing;
  const service = write.object as Service | null;
  if (route.resourceName !== resources.services || route.subresource === 'status' || !service?.spec) return null;
  const old = write.old as Service | null;
  if (supports(state, 'private-ports')) {
    const isOldCommand = write.options['fieldManager'] === 'shoal-deploy' && !listsPublicPorts(service);
    const opened = isOldCommand ? openedPort(service, old) : undefined;
    if (opened === undefined) return null;
    return denied(write, `this version of \`shoal deploy\` would open port ${opened} to everyone; update it`);
  }
  if (service.spec.allocateLoadBalancerNodePorts === false)
    return denied(write, `allocateLoadBalancerNodePorts: false needs ${neededLevel('private-ports')}`);
  const closed = namesOf(service, 'private').find((port) => !namesOf(old, 'private').includes(port));
  return closed === undefined
    ? null
    : denied(write, `the private port ${closed} needs ${neededLevel('private-ports')}`);
}

const namesOf = (service: Service | null, audience: Audience): string[] =>
  service === null ? [] : portsFor(service, audience).map(nameOfPort);

/** A port that the old default would open. Ports 80 and 443 count only if they are private now. */
function openedPort(service: Service, old: Service | null): string | undefined {
  const open = [...namesOf(old, 'public'), ...namesOf(old, 'oldDefault')];
  return (
    namesOf(service, 'oldDefault').find((port) => !open.includes(port)) ??
    namesOf(service, 'public').find((port) => namesOf(old, 'private').includes(port))
  );
}
