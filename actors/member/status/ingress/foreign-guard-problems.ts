// The Ingresses that ask for another controller's guard, whether their routes are withheld or open.

import { foreignGuardsOf, isWithheld } from '../../../../cluster/objects/network/foreign-guards.ts';
import { ingresses } from '../../../../cluster/objects/network/ingress.ts';
import { createSubset } from '../../../../cluster/state/grouping.ts';
import { servedAmong } from '../../../../cluster/state/ingress/ingress.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

const withForeignGuards = createSubset(ingresses, (ingress) => foreignGuardsOf(ingress).length > 0);

export function foreignGuardProblems(state: State): Problem[] {
  return servedAmong(state, withForeignGuards(state).values()).map((ingress) => {
    const { namespace = '', name } = ingress.metadata;
    const effect = isWithheld(ingress) ? 'so its routes answer 403 to everyone' : 'and serves its routes to anyone';
    return {
      reason: 'GuardNotEnforced',
      subject: `ingress/${namespace}/${name}`,
      namespace,
      message:
        `Ingress ${namespace}/${name} asks for a guard with ${foreignGuardsOf(ingress).join(', ')}. Traefik ignores that, ${effect}. ` +
        'Guard the site with shoal.dev/password-secret or in the application, and remove what Traefik ignores.',
    };
  });
}
