// The names of the checks that every simulated run of programs makes, and a scenario's field `waive`.

import { z } from 'zod';
import { checkedString } from './values.ts';

export const checkNames = ['crashes', 'memory', 'recovery', 'jobs', 'exits', 'tests'] as const;
export type CheckName = (typeof checkNames)[number];

const waiver = new RegExp(`^(${checkNames.join('|')})(/[^\\s/]+)?$`);

export const waiversSchema = z.array(
  checkedString((text) =>
    waiver.test(text) ? null : `expected one of ${checkNames.join(', ')}, or one with a workload, such as crashes/web`,
  ),
);
