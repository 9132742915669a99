// Preloaded into a peer with `--import`.

import { install } from '../../../sim/swarm/mutants/hook.ts';
import { plants, plantVariable, smallLog } from './patches.ts';

const plant = plants[process.env[plantVariable] ?? ''];
install({ edits: plant === undefined ? smallLog : [...smallLog, plant] });
