// A seeded choice from a list.

import type { Random } from '../../../cluster/random.ts';

export const pick = <T>(random: Random, choices: readonly T[]): T => choices[random.below(choices.length)] as T;
