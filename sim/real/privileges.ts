// Keeps pods from reaching past their host to the computer, whose kernel they share, unless the user allows it.

import { at, listAt, textAt } from '../../cluster/objects/fields.ts';
import type { Manifest } from '../scenario/file/manifests.ts';
import { containerPaths } from '../scenario/file/image-names.ts';
import { BadInput } from '../world/artefact.ts';

/** Those that a container has anyway, and those that end at its own namespaces and limits. */
const harmlessCapabilities = (
  'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID ' +
  'SYS_CHROOT NET_ADMIN IPC_LOCK IPC_OWNER SYS_NICE SYS_RESOURCE'
).split(' ');

const advice = 'could change this computer; add --privileged if you trust it';

/** Throws `BadInput` for the first container that needs the flag. */
export function refusePrivileged(manifests: readonly Manifest[]): void {
  for (const { object, locate } of manifests) {
    for (const list of containerPaths(object)) {
      for (const [i, container] of listAt(object, list).entries()) {
        const what = privilegeOf(container);
        const path = [...list.split('.'), i, 'securityContext'];
        if (what !== undefined) throw new BadInput(`${locate(path)}: ${what} ${advice}`);
      }
    }
  }
}

function privilegeOf(container: unknown): string | undefined {
  if (at(container, 'securityContext.privileged') === true) return 'a privileged container';
  const added = listAt(container, 'securityContext.capabilities.add').map(String);
  const harmful = added.find((name) => !harmlessCapabilities.includes(name.toUpperCase().replace(/^CAP_/, '')));
  return harmful && `the capability ${harmful} of ${textAt(container, 'name')}`;
}

const apiVersion = 'admissionregistration.k8s.io/v1';
const metadata = { name: 'no-privileged-pods.shoal.dev' };
const isHarmless = `!has(c.securityContext) || (
  !(has(c.securityContext.privileged) && c.securityContext.privileged) &&
  (!has(c.securityContext.capabilities) || !has(c.securityContext.capabilities.add) ||
    c.securityContext.capabilities.add.all(name, name.upperAscii().replace('CAP_', '') in ${JSON.stringify(harmlessCapabilities)})))`;

/** The same rule in the cluster, for the pods that operators create. */
export const privilegePolicy = [
  {
    apiVersion,
    kind: 'ValidatingAdmissionPolicy',
    metadata,
    spec: {
      matchConstraints: {
        resourceRules: [
          {
            apiGroups: [''],
            apiVersions: ['v1'],
            operations: ['CREATE', 'UPDATE'],
            resources: ['pods', 'pods/ephemeralcontainers'],
          },
        ],
      },
      validations: ['containers', 'initContainers', 'ephemeralContainers'].map((list) => ({
        expression: `!has(object.spec.${list}) || object.spec.${list}.all(c, ${isHarmless.replaceAll(/\s+/g, ' ')})`,
        message: `a privileged container, or one with such capabilities, ${advice}`,
      })),
    },
  },
  {
    apiVersion,
    kind: 'ValidatingAdmissionPolicyBinding',
    metadata,
    spec: { policyName: metadata.name, validationActions: ['Deny'] },
  },
];
