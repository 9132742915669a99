// Reports what is open to the internet, although no owner has asked for that.

import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { publicAddressOf } from '../../../../cluster/objects/network/node-exposure.ts';
import { portsFor, publicHostAnnotation } from '../../../../cluster/objects/network/public-ports.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { portRunsIn, spanText } from '../../../../cluster/objects/values/port-ranges.ts';
import { createSubset, orMalformed } from '../../../../cluster/state/grouping.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { exposedServices } from '../../../leader/controllers/network/balanced-services.ts';
import type { Problem } from '../../../peer/status.ts';

export const exposureProblems = (state: State): Problem[] => [...ofOldPorts(state), ...ofHostNetworks(state)];

function ofOldPorts(state: State): Problem[] {
  return [...exposedServices(state).values()].flatMap((service) => {
    const ports = portRunsIn(portsFor(service, 'oldDefault'), ({ protocol }) => protocol).map(
      (run) => `${spanText(run[0].port, run.length)}/${run[0].protocol ?? 'TCP'}`,
    );
    if (ports.length === 0) return [];
    const { namespace = '', name } = service.metadata;
    const message =
      `${namespace}/${composeServiceOf(service) ?? name} admits everyone at ${ports.join(', ')}, only because that was ` +
      'the default before 0.12.0. In its compose file, put 0.0.0.0: before each port that is to stay public, and a ' +
      'private address such as 10.0.0.1: before the others. Then deploy.';
    return { reason: 'PortOpenByDefault', subject: `service/${namespace}/${name}`, namespace, message };
  });
}

const podsOnHostNetworks = createSubset<Pod>(
  resources.pods,
  orMalformed((pod) => pod.spec.hostNetwork === true && composeServiceOf(pod) !== undefined && !isEnded(pod)),
);

function ofHostNetworks(state: State): Problem[] {
  const problems = new Map<string, Problem>();
  for (const pod of podsOnHostNetworks(state).values()) {
    const { namespace = '' } = pod.metadata;
    const name = composeServiceOf(pod) ?? '';
    const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
    const address = node && publicAddressOf(node);
    const service = get(state, objectKey(resources.services, namespace, name));
    if (!address || service?.metadata.annotations?.[publicHostAnnotation] === 'true') continue;
    const subject = `service/${namespace}/${name}`;
    const message =
      `${namespace}/${name} is on the network of ${pod.spec.nodeName}, so whatever it listens on is open at ${address}, ` +
      "unless that host's firewall blocks it. Replace network_mode: host with ports, or accept this with " +
      '`x-shoal: {public: true}`. Then deploy.';
    problems.set(subject, { reason: 'PublicHostNetwork', subject, namespace, message });
  }
  return [...problems.values()];
}
