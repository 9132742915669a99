// Pods that look up Services at their own peer, whatever faults it is going through.

import { clusterDomain } from '../../../cluster/objects/kinds/pod-dns.ts';
import { wrongDnsAnswer } from '../../world/check/network/dns.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import type { UserClient } from './client.ts';

const path = '/api/v1/namespaces/default/services';
const thinkMsMin = 100,
  thinkMsMax = 2_000;

export function startResolver(client: UserClient, world: World, applications: readonly string[]): void {
  const { random } = client;

  function act(): void {
    if (world.heap.nowMs() >= world.plan.healMs) return;
    const app = applications[random.below(applications.length)] ?? '',
      headless = `${app}-pods`;
    if (random.chance(1, 8)) {
      const spec = { clusterIP: 'None', selector: { app }, ports: [{ name: 'http', port: 80, targetPort: 8080 }] };
      const body = { apiVersion: 'v1', kind: 'Service', metadata: { name: headless }, spec };
      client.call(
        random.chance(1, 5) ? { method: 'DELETE', path: `${path}/${headless}` } : { method: 'POST', path, body },
        () => {
          /* Answers are judged against the state, whether or not this write took effect. */
        },
      );
    }
    resolve(world.machine(random.between(1, world.plan.peers)), random.chance(2, 3) ? headless : app);
    client.later(random.between(thinkMsMin, thinkMsMax), act);
  }

  function resolve({ life, name: node }: Machine, service: string): void {
    if (life === null) return;
    const mustAnswer = !life.paused && life.peer.phase() === 'running';
    let answered = false;
    life.dns.query({ name: `${service}.default.svc.${clusterDomain}`, type: 'A' }, (answer) => {
      answered = true;
      const wrong = wrongDnsAnswer(life.peer.state(), node, service, answer);
      if (wrong !== null) world.report('dns-matches-state', `${node} answered for Service ${service} with ${wrong}`);
    });
    if (mustAnswer && !answered) {
      world.report('dns-matches-state', `${node} is running, but did not answer a DNS query`);
    }
  }

  client.later(thinkMsMax, act);
}
