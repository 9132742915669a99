// The client side of `shoal sim inject`, `heal` and `skip`.

import { text } from 'node:stream/consumers';
import { endpointOf } from '../../runtime/client/kubeconfig.ts';
import { openRequest } from '../../runtime/client/open-request.ts';
import { BadInput } from '../world/artefact.ts';
import { simulatedServerIn } from './credentials.ts';

/** Uses the first of the kubeconfigs that belongs to a simulated cluster, and resolves to that cluster's answer. */
export function steer(
  kubeconfigs: readonly string[],
  route: 'inject' | 'heal' | 'skip',
  body: object,
): Promise<string> {
  const kubeconfig = kubeconfigs.find((path) => simulatedServerIn(path) !== null);
  if (kubeconfig === undefined) {
    throw new BadInput(
      `no simulated cluster in ${kubeconfigs.join(' or ')}; start \`shoal sim serve\`, or give --kubeconfig`,
    );
  }
  const endpoint = endpointOf({ kubeconfig }),
    [server = ''] = endpoint.servers;
  return new Promise((resolve, reject) => {
    const fail = ({ message }: Error): void =>
      reject(
        new BadInput(`the simulated cluster at ${server} doesn't answer (${message}); is \`shoal sim serve\` running?`),
      );
    // No timeout, since a long skip takes minutes.
    openRequest(endpoint, server, `/shoal/v1/sim/${route}`, { method: 'POST', agent: false })
      .on('error', fail)
      .on(
        'response',
        (response) =>
          void text(response)
            .then((answer) => {
              const { message } = JSON.parse(answer) as { message: string };
              if (response.statusCode === 200) resolve(message);
              else reject(new BadInput(message));
            })
            .catch(fail),
      )
      .end(JSON.stringify(body));
  });
}
