// POST serviceaccounts/NAME/token: a token for an account, bound to it and, if asked, to a pod, a node or a
// Secret. Nothing is stored: the token carries all that is to be known of it.
// Source: Kubernetes, core/serviceaccount/storage/token.go, apis/authentication/validation, serviceaccount
// claims.go.

import { objectKey } from '../../ids.ts';
import { get } from '../../state/query.ts';
import { admission, validate } from '../admission/chain.ts';
import { schemaOf } from '../kinds/schema.ts';
import { metadataOf } from '../write/metadata.ts';
import { resources } from '../../objects/objects.ts';
import { respond } from '../output/output.ts';
import type { ApiResult } from '../../protocol/request.ts';
import { badRequest, conflict, invalid, isProblem, notFound, problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { rfc3339 } from '../../objects/values/time.ts';
import type { KubeObject, ObjectMeta, Pod, StatusCause } from '../../objects/types.ts';
import { answered, decodeBelow } from '../write/write.ts';
import { apiAudiences } from '../access/authenticate.ts';
import { signToken } from '../access/jwt.ts';
import { keyRingOf } from '../access/keys.ts';
import { claimsFor, withNode } from '../access/token-claims.ts';
import type { Bound } from '../access/token-claims.ts';
import { isObject } from '../../objects/values/json.ts';
import type { JsonObject } from '../../objects/values/json.ts';
import type { Writing } from '../model/writing.ts';

const schema = schemaOf('io.k8s.api.authentication.v1.TokenRequest');

const subject = { group: 'authentication.k8s.io', resource: 'tokenrequests', kind: 'TokenRequest' } as const;

interface Reference {
  readonly apiVersion?: string; readonly kind?: string; readonly name?: string; readonly uid?: string;
}
interface Spec {
  readonly audiences: readonly string[];
  readonly expirationSeconds: number;
  readonly boundObjectRef: Reference | null;
}

export function requestToken(writing: Writing): ApiResult | Problem {
  const { route, state, form, context } = writing;
  const decoded = decodeBelow(writing, schema, 'TokenRequest', ['authentication.k8s.io/v1']);
  if (isProblem(decoded)) return decoded;
  const { asked, warnings } = decoded, wrong = placeProblem(metadataOf(decoded.value), writing);
  if (wrong !== null) return wrong;
  const account = get(state, objectKey(resources.serviceAccounts, route.namespace, route.name));
  if (account === null) return notFound(route.resource, route.name);
  const spec = specOf(decoded.value);
  const causes = causesOf(spec.expirationSeconds);
  if (causes.length > 0) return invalid(subject, '', causes);
  const bound = boundTo(writing, spec.boundObjectRef);
  if (isProblem(bound)) return bound;
  const refused = validate(admission(writing, {
    operation: 'CREATE', object: { ...decoded.value, metadata: metadataOf(decoded.value) } as KubeObject,
    old: null, dryRun: asked.dryRun, name: route.name,
    kind: { group: 'authentication.k8s.io', version: 'v1', kind: 'TokenRequest' },
  }));
  if (refused !== null) return refused;
  const ring = keyRingOf(state);
  if (ring === null) return problem(503, 'ServiceUnavailable', 'the cluster has no token keys yet');
  const token = signToken(claimsFor(account, bound, spec, context), ring.signing);
  const { nowWallMs } = context, { namespace, name } = route;
  const answer = {
    kind: 'TokenRequest', apiVersion: 'authentication.k8s.io/v1',
    metadata: { name, namespace, creationTimestamp: rfc3339(nowWallMs) }, spec,
    status: { token, expirationTimestamp: rfc3339(nowWallMs + spec.expirationSeconds * 1000) },
  };
  return answered(respond(201, JSON.stringify(answer), form, warnings));
}

/** What the body says of the account must be what the path says, if it says so. */
function placeProblem(given: Partial<ObjectMeta>, { route }: Writing): Problem | null {
  const { name = '', namespace = '' } = given;
  const differs = (field: string, value: string): Problem => invalid(subject, route.name, [{
    reason: 'FieldValueInvalid', field: `metadata.${field}`,
    message: `Invalid value: ${JSON.stringify(value)}: must match the service account ${field} if specified`,
  }]);
  if (name !== '' && name !== route.name) return differs('name', name);
  return namespace === '' || namespace === route.namespace ? null : differs('namespace', namespace);
}

const secondsDefault = 3_600, secondsMin = 600, secondsMax = 2 ** 32;

function specOf({ spec }: JsonObject): Spec {
  const { audiences, expirationSeconds, boundObjectRef } = isObject(spec) ? spec : {};
  const named = Array.isArray(audiences) ? audiences as readonly string[] : [];
  return {
    audiences: named.length === 0 ? apiAudiences : named,
    expirationSeconds: typeof expirationSeconds === 'number' ? expirationSeconds : secondsDefault,
    boundObjectRef: isObject(boundObjectRef) ? boundObjectRef as unknown as Reference : null,
  };
}

function causesOf(seconds: number): readonly StatusCause[] {
  const wrong = (why: string): readonly StatusCause[] => [{
    reason: 'FieldValueInvalid', field: 'spec.expirationSeconds',
    message: `Invalid value: ${seconds}: ${why}`,
  }];
  if (seconds < secondsMin) return wrong('may not specify a duration less than 10 minutes');
  return seconds > secondsMax ? wrong('may not specify a duration larger than 2^32 seconds') : [];
}

function boundTo({ state, route }: Writing, reference: Reference | null): Bound | Problem {
  if (reference === null) return {};
  const { apiVersion = '', kind = '', name = '', uid = '' } = reference;
  const core = !apiVersion.includes('/');
  const what = core ? boundKinds.find((each) => each.kind === kind) : undefined;
  if (what === undefined) {
    const [group, version] = core ? ['', apiVersion] : apiVersion.split('/', 2);
    return badRequest(`cannot bind token to object of type ${group}/${version}, Kind=${kind}`);
  }
  const found = get(state, objectKey(what.resource, what.kind === 'Node' ? '' : route.namespace, name));
  if (found === null) return notFound({ group: '', resource: what.plural }, name);
  if (what.kind === 'Pod' && (found as Pod).spec.serviceAccountName !== route.name) {
    return badRequest(`cannot bind token for serviceaccount ${JSON.stringify(route.name)} to pod running `
      + 'with different serviceaccount name.');
  }
  if (uid !== '' && uid !== found.metadata.uid) {
    return conflict({ group: '', resource: what.kind }, name,
      `the UID in the bound object reference (${uid}) does not match the UID in record. `
      + 'The object might have been deleted and then recreated');
  }
  const own = { [what.claim]: { name, uid: found.metadata.uid } };
  const nodeName = what.kind === 'Pod' ? (found as Pod).spec.nodeName ?? '' : '';
  return nodeName === '' ? own : withNode(own, state, nodeName);
}

const boundKinds = [
  { kind: 'Pod', plural: 'pods', claim: 'pod', resource: resources.pods },
  { kind: 'Secret', plural: 'secrets', claim: 'secret', resource: resources.secrets },
  { kind: 'Node', plural: 'nodes', claim: 'node', resource: resources.nodes },
] as const;
