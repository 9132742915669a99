// Turns the directory of a worker that was promoted into that of a member about to join.

import { writeSettings } from '../../peer/settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { eraseSecrets } from './erase.ts';

/**
 * Turns a worker's directory into a member's. Its identity, pods and volumes stay. The settings change last, so an
 * interrupted call is repeated at the next start.
 */
export function completePromotion(dir: string, settings: Settings): Settings {
  const { promotion, role: _, ...kept } = settings;
  if (promotion === undefined) return settings;
  eraseSecrets(dir);
  const member: Settings = { ...kept, membership: 'none', join: promotion };
  writeSettings(dir, member);
  return member;
}
