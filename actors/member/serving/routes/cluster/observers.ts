// Hides the parts of the status that a caller's roles don't cover.

import type { Survival, ZoneSurvival } from '../../../../../cluster/protocol/dependencies.ts';
import type { UserInfo } from '../../../../../cluster/protocol/request.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { PeerStatus, Problem } from '../../../../peer/status.ts';
import { may } from '../callers.ts';

/** Without the problems of applications whose pods the user may not list, and the domains of hidden Ingresses. */
export function statusFor(state: State, user: UserInfo, status: PeerStatus): PeerStatus {
  const isVisible = ({ namespace }: Pick<Problem, 'namespace'>): boolean =>
    namespace === undefined || may(state, user, 'list', 'pods', namespace);
  const domains = status.domains?.filter(({ namespaces }) =>
    namespaces.some((namespace) => may(state, user, 'list', 'ingresses', namespace)),
  );
  function visiblePart<T extends Survival | ZoneSurvival>(all: T): T {
    const exceptions = all.exceptions.filter(isVisible);
    return { ...all, exceptions, omitted: all.omitted + all.exceptions.length - exceptions.length };
  }
  const zones = status.survival?.zones && visiblePart(status.survival.zones);
  const survival = status.survival && { ...visiblePart(status.survival), ...(zones && { zones }) };
  return {
    ...status,
    problems: status.problems.filter(isVisible),
    ...(domains && { domains }),
    ...(survival && { survival }),
    ...(status.repairs && { repairs: status.repairs.filter(isVisible) }),
  };
}
