// `x-shoal.concurrent_writers`: the owner's word that a service's old and new pod may write to a volume at the same time.
// It is never inferred, because two databases on one folder destroy it.

import { at } from '../../../../cluster/objects/fields.ts';
import { needsShoal, mayUseShoal } from './context.ts';
import type { ServiceContext } from './context.ts';
import { isNamed } from './mounts.ts';
import type { Mount } from './project.ts';

/** Whether a single replica that writes to these mounts may be updated start-first. */
export function mayShareVolumes(context: ServiceContext, written: readonly Mount[]): boolean {
  const { service, project, surroundings } = context;
  const isMarked = (mount: Mount): boolean =>
    isNamed(mount) && String(at(project.volumes?.[mount.source ?? '']?.['x-shoal'], 'concurrent_writers')) === 'true';
  if (!written.some(isMarked) || service.devices !== undefined) return false;
  const unmarked = written.filter((mount) => !isMarked(mount)).map(({ target }) => target);
  if (unmarked.length > 0) {
    context.warn('volumes', `concurrent_writers has no effect, because it isn't set for ${unmarked.join(', ')}`);
    return false;
  }
  if (mayUseShoal(surroundings)) return true;
  context.warn('volumes', `concurrent_writers is ignored: ${needsShoal}`);
  return false;
}
