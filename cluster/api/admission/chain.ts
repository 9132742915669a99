// The admission chain: what has a say in a write between its being decoded and its being stored.
//
//     decode → default → prepare → `mutate` → validate → `validate` → command
//
// Plug-ins come in Kubernetes' order (kubeapiserver options/plugins.go). What the policies change, the
// built-in plug-ins see once more.
// What always holds: admission is pure over the state; what must hold at the moment of the write itself is
// decided where the log is applied.

import { isProblem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { qosClass } from '../resources/pod/podspec.ts';
import type { KubeObject, Pod } from '../../objects/types.ts';
import type { Admission } from '../policy/attributes.ts';
import { checkClaimResize } from './claim-resize.ts';
import { checkClosedNamespace } from './closed-namespaces.ts';
import { checkConfinement, markConfinedClaim } from './confinement.ts';
import { withDefaultClass } from './defaultclass.ts';
import { checkDomains, markSharedDomains } from './domains.ts';
import { checkLimits, defaultLimits } from './limitranger.ts';
import { withholdRoutes } from './foreign-guards.ts';
import { checkGatewayRoutes } from './gateway-routes.ts';
import { attachMiddlewares, checkMiddlewares } from './middlewares.ts';
import { mutatingPolicies } from './mutating.ts';
import { pinNamespaceImages } from './namespace-images.ts';
import { checkOldCommand } from './old-commands.ts';
import { nodeRestriction, restrictedNode } from './noderestriction.ts';
import { mutatingVeto, mutatingWebhooks, newRounds } from './mutatingwebhooks.ts';
import type { Rounds } from './mutatingwebhooks.ts';
import { checkPodResize } from './pod-resize.ts';
import { podSecurity } from './podsecurity/podsecurity.ts';
import { checkPreview, checkVolumeSizes } from './previews.ts';
import { checkGpuGrant } from './gpu-grants.ts';
import { oneDefault, ranked } from './priority.ts';
import { checkProtection } from './protection.ts';
import { noteRescheduling } from './rescheduling.ts';
import { checkPublicPorts } from './public-ports.ts';
import { checkServiceAddresses, reserveBalancerPorts } from './service-addresses.ts';
import { withServiceAccount } from './serviceaccount.ts';
import { warnOfSingleNodeClaim } from './single-node-claims.ts';
import { keepOwnAddress } from './node-address.ts';
import { restoreImages } from './undone-images.ts';
import { validatingPolicies } from './validating.ts';
import { validatingWebhooks } from './validatingwebhooks.ts';
import { checkOverhead, withRuntimeClass } from './runtime-class.ts';
import { withShortestGrace } from './grace-period.ts';
import { checkVersionSkew } from './version-skew.ts';

export { admission } from '../policy/attributes.ts';
import { checkLastCopies } from './last-copies.ts';
import { warnOfBandwidth } from './bandwidth.ts';
export type { Admission };

interface Plugin {
  readonly name: string;
  /** The object to be stored in its place; the same one where nothing is to be changed. */
  readonly mutate?: (write: Admission, object: KubeObject) => KubeObject | Problem;
  /** Why it may not be; null: it may. */
  readonly validate?: (write: Admission) => Problem | null;
}

const builtIn: readonly Plugin[] = [
  { name: 'LimitRanger', mutate: defaultLimits, validate: checkLimits },
  { name: 'ServiceAccount', mutate: withServiceAccount },
  { name: 'NodeRestriction', mutate: restrictedNode, validate: nodeRestriction },
  { name: 'NamespaceImages', mutate: pinNamespaceImages },
  { name: 'Confinement', mutate: markConfinedClaim, validate: checkConfinement },
  { name: 'GpuGrants', validate: checkGpuGrant },
  { name: 'PodSecurity', validate: podSecurity },
  { name: 'Priority', mutate: ranked, validate: oneDefault },
  { name: 'DefaultStorageClass and DefaultIngressClass', mutate: withDefaultClass },
  { name: 'PersistentVolumeClaimResize', validate: checkClaimResize },
  { name: 'PodResize', validate: checkPodResize },
  { name: 'RuntimeClass', mutate: withRuntimeClass, validate: checkOverhead },
  { name: 'PublicPorts', validate: checkPublicPorts },
  { name: 'ServiceAddresses', mutate: reserveBalancerPorts, validate: checkServiceAddresses },
  { name: 'Domains', mutate: markSharedDomains, validate: checkDomains },
  { name: 'GatewayRoutes', validate: checkGatewayRoutes },
  { name: 'ForeignGuards', mutate: withholdRoutes },
  { name: 'Middlewares', mutate: attachMiddlewares, validate: checkMiddlewares },
  { name: 'OldCommands', validate: checkOldCommand },
  { name: 'Previews', validate: checkPreview },
  { name: 'Protection', validate: checkProtection },
  { name: 'ClosedNamespaces', validate: checkClosedNamespace },
  { name: 'EnforcedSizes', validate: checkVolumeSizes },
  { name: 'LastVolumeCopy', validate: checkLastCopies },
  { name: 'SingleNodeClaims', validate: warnOfSingleNodeClaim },
  { name: 'Bandwidth', validate: warnOfBandwidth },
  { name: 'NodeAddress', mutate: keepOwnAddress },
  { name: 'Rescheduling', mutate: noteRescheduling },
  { name: 'UndoneImages', mutate: restoreImages },
  { name: 'GracePeriod', mutate: withShortestGrace },
  { name: 'VersionSkew', validate: checkVersionSkew },
];

const policies: readonly Plugin[] = [
  { name: 'MutatingAdmissionPolicy', mutate: mutatingPolicies },
  { name: 'ValidatingAdmissionPolicy', validate: validatingPolicies },
];

/** A write as the plug-ins would have it. */
export interface Admitted { readonly write: Admission; readonly object: KubeObject }

type Written = Admission & { readonly object: KubeObject };

/** What the plug-ins make of the object that is written, or the refusal of one of them. */
export function mutate(write: Written, plugins: readonly Plugin[] = builtIn): Admitted | Problem {
  const first = round(write, plugins);
  if (isProblem(first)) return first;
  const judged = round(first, policies), hooks = newRounds();
  if (isProblem(judged)) return judged;
  const last = hooked(judged, first.object, hooks, plugins);
  if (isProblem(last)) return last;
  const object = last.object === write.object ? write.object : classed(last.object);
  return { write: { ...last, object, mutated: true }, object };
}

/** After the webhooks; where they or the policies changed anything, the built-in plug-ins and they go on. */
function hooked(write: Written, before: KubeObject, hooks: Rounds, plugins: readonly Plugin[]): Written | Problem {
  const object = mutatingWebhooks(write, write.object, hooks);
  if (isProblem(object)) return object;
  if (object === before) return write;
  const again = round({ ...write, object }, plugins);
  if (isProblem(again)) return again;
  const last = mutatingWebhooks(again, again.object, hooks);
  return isProblem(last) ? last : { ...again, object: last };
}

function round(write: Written, plugins: readonly Plugin[]): Written | Problem {
  let { object } = write;
  for (const plugin of plugins) {
    const next: KubeObject | Problem = plugin.mutate?.({ ...write, object }, object) ?? object;
    if (isProblem(next)) return next;
    object = next;
  }
  return { ...write, object };
}

/** A pod's class follows from what it asks for, and so does not outlive a change of that. */
function classed(object: KubeObject): KubeObject {
  if (object.kind !== 'Pod' || object.apiVersion !== 'v1') return object;
  const pod = object as Pod;
  return pod.status?.qosClass === undefined ? pod
    : { ...pod, status: { ...pod.status, qosClass: qosClass(pod.spec) } } as KubeObject;
}

/** Why the write is refused; null: it is not. */
export function validate(given: Admission, plugins: readonly Plugin[] = builtIn): Problem | null {
  const write: Admission = { ...given, named: true };
  const vetoed = write.mutated === true ? null : mutatingVeto(write);
  if (vetoed !== null) return vetoed;
  for (const plugin of [...plugins, ...policies]) {
    const refused = plugin.validate?.(write) ?? null;
    if (refused !== null) return refused;
  }
  return validatingWebhooks(write);
}
