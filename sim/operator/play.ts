// What one run of an operator is given, and what it works with while it plays the scenario.

import type { UserInfo } from '../../cluster/protocol/request.ts';
import type { ProgramSpec, Scenario } from '../scenario/file/load.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import type { Credentials } from '../serve/credentials.ts';
import type { Baseline } from './baseline.ts';
import type { OperatorFault, Run } from './records.ts';
import type { Session } from './session.ts';
import type { Stage } from './stages.ts';
import type { Supervisor } from './supervisor.ts';

/** What all runs of a search share. */
export interface Bench {
  readonly scenario: Scenario;
  readonly stages: readonly Stage[];
  readonly program: ProgramSpec;
  readonly credentials: Credentials;
  /** For temporary files. */
  readonly folder: string;
  /** Whom the operator acts as, if not an administrator. */
  readonly user?: UserInfo | undefined;
  readonly realTime: boolean;
  readonly ignore: readonly string[];
}

/** The settings of one run. */
export interface TrialSettings {
  readonly seed: number;
  readonly logFile: string;
  /** What runs without a fault lead to. Null in the first of them. */
  readonly baseline: Baseline | null;
  readonly fault: OperatorFault | null;
  /** Silence that ends a stage whose outcome is new. After the fault, `patienceMs` is needed instead. */
  readonly settleMs: number;
  readonly patienceMs: number;
  /** The signatures of symptoms that have outlasted `patienceMs` before. `settleMs` is enough for them. */
  readonly known: ReadonlySet<string>;
  /** Makes this a control run: it waits `patienceMs` at this stage, to see if a clean run moves on too, and then ends. */
  readonly controlStage?: number;
}

/** A run in progress. */
export interface Play {
  readonly bench: Bench;
  readonly trial: TrialSettings;
  readonly cluster: Cluster;
  readonly session: Session;
  readonly operator: Supervisor;
  readonly run: Run;
}
