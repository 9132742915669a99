// A worker thread that runs the scenarios of a search.

import { serveJobs } from '../../world/threads.ts';
import { runScenario } from '../runner/run.ts';
import type { ScenarioInput } from '../schema.ts';

serveJobs((scenario: ScenarioInput) => runScenario(scenario));
