// OldCommands: keeps the commands of releases before 0.12.0 out of a project that has site options or routes from labels.
// They know neither, so a deployment would serve the site without its guards, or remove its routes.

import { textAt } from '../../objects/fields.ts';
import { ingresses } from '../../objects/network/ingress.ts';
import { hasOptions, isFromLabels } from '../../objects/network/site.ts';
import { resources } from '../../objects/objects.ts';
import { projectLeaseName } from '../../protocol/project-fence.ts';
import { versionHeader } from '../../protocol/request.ts';
import type { Problem } from '../../protocol/status.ts';
import { list } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

/** Refuses the project's lock, which such a command takes before its first change. */
export function checkOldCommand(write: Admission): Problem | null {
  const { route, state, request } = write.writing;
  if (route.resourceName !== resources.leases || write.name !== projectLeaseName) return null;
  const holder = textAt(write.object, 'spec.holderIdentity');
  const takesLock = holder !== '' && holder !== textAt(write.old, 'spec.holderIdentity');
  const isOld = request.received !== undefined && request.received[versionHeader] === undefined;
  if (!takesLock || !isOld) return null;
  return list(state, ingresses, route.namespace).some((ingress) => hasOptions(ingress) || isFromLabels(ingress))
    ? denied(write, `this version of \`shoal\` would drop the guards or routes of ${route.namespace}; update it`)
    : null;
}
