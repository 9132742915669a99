// Whether the servers of aggregated APIs can be asked: an APIService says so in its condition `Available`,
// and requests are passed on by that.
//
// What always holds: a server is available once it has answered for its group-version, as it must, to the
// leader; it is asked again from time to time, sooner while it fails, and when its Service or its endpoints
// change. A condition is written only where it says something new.
// Source: kube-aggregator pkg/controllers/status/remote and local: reasons and messages.

import { pathOfVersion, questionTo } from '../../../cluster/api/aggregation/documents.ts';
import { apiServices, isAggregated, isAvailable, localCondition } from '../../../cluster/api/resources/apiservices.ts';
import type { Aggregated, ApiService } from '../../../cluster/api/resources/apiservices.ts';
import { answerOf, isWanted } from '../../../cluster/protocol/call.ts';
import type { Callout } from '../../../cluster/protocol/call.ts';
import { failedCall, failureText } from '../../../cluster/api/callout/failure.ts';
import { conditionOf, withCondition } from '../../../cluster/objects/conditions.ts';
import { keyOf, resources, serviceNameLabel, updateOp } from '../../../cluster/objects/objects.ts';
import { sameJson } from '../../../cluster/api/resources/shared/validate.ts';
import { parseTime, rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Condition, EndpointSlice, KubeObject, Service } from '../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import type { OutboundResult } from '../../../cluster/ports.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from './controller.ts';

export const availabilityController: ControllerDefinition = {
  name: 'availability',
  component: 'apiservice-available-controller',
  keysOf: concerned,
  allKeys: (state) => list<ApiService>(state, apiServices)
    .filter((one) => isAggregated(one) || !isAvailable(one)).map((one) => keyOf(apiServices, one)),
  reconcile,
};

function concerned(state: State, { type, key, object, previous }: Change): readonly string[] {
  const { resource, namespace, name } = splitKey(key);
  if (resource === apiServices) {
    const specOf = (one: KubeObject): ApiService['spec'] => (one as ApiService).spec;
    const same = previous !== null && sameJson(specOf(previous), specOf(object));
    return type === 'DELETED' || same ? [] : [key];
  }
  const service = resource === resources.services ? name
    : resource === resources.endpointSlices ? object.metadata.labels?.[serviceNameLabel] : undefined;
  if (service === undefined) return [];
  return list<ApiService>(state, apiServices).filter(isAggregated)
    .filter(({ spec }) => spec.service.namespace === namespace && spec.service.name === service)
    .map((one) => keyOf(apiServices, one));
}

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const service = get<ApiService>(state, key as ObjectKey);
  if (service === null || service.metadata.deletionTimestamp !== undefined) return nothing;
  if (service.spec.service === undefined) {
    return isAvailable(service) ? nothing
      : told(service, localCondition(rfc3339(context.nowWallMs)), context);
  }
  if (!isAggregated(service)) return nothing;
  const found = checked(state, service);
  if ('type' in found) return told(service, found, context);
  const answer = answerOf(context.answers, found);
  return isWanted(answer) ? { steps: [{ ops: [], denied: answer }] }
    : told(service, judged(found, answer.result), context);
}

function told(service: ApiService, condition: Condition, { nowWallMs }: ReconcileContext): Reconciliation {
  const before = service.status?.conditions;
  const conditions = withCondition(before, condition, rfc3339(nowWallMs));
  if (conditions !== before) {
    const next = { ...service, status: { ...service.status, conditions } };
    return { steps: [{ ops: [updateOp(apiServices, service, next)] }] };
  }
  if (!isAggregated(service)) return nothing;
  const { aggregatedRecheckMsMin: soonest, aggregatedRecheckMsMax: latest } = limits;
  // What has failed for long is asked less often.
  const sinceMs = parseTime(conditionOf(before, 'Available')?.lastTransitionTime) ?? nowWallMs;
  const forMs = nowWallMs - sinceMs;
  const requeueAfterMs = condition.status === 'True' ? latest : Math.max(soonest, Math.min(forMs, latest));
  return { steps: [], requeueAfterMs };
}

const unavailable = (reason: string, message: string): Condition =>
  ({ type: 'Available', status: 'False', reason, message });

/** What is wrong before anybody is asked, or whom to ask. */
function checked(state: State, aggregated: Aggregated): Condition | Callout {
  const { namespace = '', name = '', port = 443 } = aggregated.spec.service;
  const at = `service/${name} in ${JSON.stringify(namespace)}`;
  const service = get<Service>(state, objectKey(resources.services, namespace, name));
  if (service === null) return unavailable('ServiceNotFound', `${at} is not present`);
  if ((service.spec.type ?? 'ClusterIP') === 'ClusterIP') {
    const offered = service.spec.ports?.find((each) => each.port === port);
    if (offered === undefined) {
      return unavailable('ServicePortError', `${at} is not listening on port ${port}`);
    }
    const slices = list<EndpointSlice>(state, resources.endpointSlices, namespace)
      .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === name);
    if (slices.length === 0) return unavailable('EndpointsNotFound', `cannot find endpointslices for ${at}`);
    const portName = offered.name ?? '';
    if (!slices.some((slice) => isReady(slice, portName))) {
      return unavailable('MissingEndpoints',
        `endpointslices for ${at} have no addresses with port name ${JSON.stringify(portName)}`);
    }
  }
  return questionTo(aggregated, pathOfVersion(aggregated), state)
    ?? unavailable('FailedDiscoveryCheck', `no endpoints available for service ${JSON.stringify(name)}`);
}

const isReady = ({ endpoints = [], ports = [] }: EndpointSlice, portName: string): boolean =>
  endpoints.some(({ conditions }) => conditions?.ready !== false)
  && ports.some(({ name = '', port }) => name === portName && port !== undefined);

function judged({ request }: Callout, result: OutboundResult): Condition {
  const { authority, serverName, path } = request, url = `https://${authority}${path}`;
  if (result.ok && result.status >= 200 && result.status < 300) {
    return { type: 'Available', status: 'True', reason: 'Passed', message: 'all checks passed' };
  }
  // Whichever endpoint was asked: the message would change with it, and each change is written.
  const address = { host: serverName, port: Number(authority.slice(authority.lastIndexOf(':') + 1)) };
  const why = result.ok ? `bad status from ${url}: ${result.status}`
    : failedCall(request, 'GET', path, failureText({ ...result.failure, address }));
  return unavailable('FailedDiscoveryCheck', `failing or missing response from ${url}: ${why}`);
}
