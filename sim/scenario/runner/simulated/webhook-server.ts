// Stands in for the servers of admission webhooks. One allows every request, but only while the pod that is called serves.

import { textAt } from '../../../../cluster/objects/fields.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { OutboundRequest, OutboundResult } from '../../../../cluster/ports.ts';
import { list } from '../../../../cluster/state/query.ts';
import { canAnswer } from '../applications.ts';
import type { Cluster } from './cluster.ts';

export function answerWebhook(cluster: Cluster, { address, body }: OutboundRequest): OutboundResult {
  const isServed = list<Pod>(cluster.state(), resources.pods).some(
    (pod) => pod.status?.podIP === address.host && canAnswer(cluster, pod),
  );
  if (!isServed || body === null) return { ok: false, failure: { reason: 'refused', address, detail: '' } };
  const review: unknown = JSON.parse(typeof body === 'string' ? body : new TextDecoder().decode(body));
  const response = { uid: textAt(review, 'request.uid'), allowed: true };
  const answer = JSON.stringify({ apiVersion: textAt(review, 'apiVersion'), kind: 'AdmissionReview', response });
  return {
    ok: true,
    status: 200,
    headers: { 'content-type': 'application/json' },
    body: new TextEncoder().encode(answer),
  };
}
