// A session without any crash. What fails in one is the project's or a step's fault, and its error quotes the services.

import { BadInput, BadInputAtSeed } from '../../../world/artefact.ts';
import type { PrintedLine } from '../../../world/pods.ts';
import { mostTelling } from './complaints.ts';
import { crashLimits } from './limits.ts';
import { withSession } from './session.ts';
import type { Session, SessionSetup } from './session.ts';

export class FailsWithoutCrash extends BadInput {
  /** The last lines of each boot. */
  readonly lines: readonly PrintedLine[];

  constructor(message: string, lines: readonly PrintedLine[]) {
    super(message);
    this.lines = lines;
  }
}

/** Rejects with `FailsWithoutCrash` in place of any `BadInput`. */
export function withCleanRun<T>(setup: SessionSetup, work: (session: Session) => Promise<T>): Promise<T> {
  return withSession(setup, async (session) => {
    try {
      return await work(session);
    } catch (error) {
      if (!(error instanceof BadInput)) {
        setup.observer?.onAbandon?.(session.place());
        throw error;
      }
      if (!(error instanceof BadInputAtSeed)) await session.outlastSpin();
      const place = error instanceof BadInputAtSeed ? `in ${session.title}, without any crash: ` : '';
      throw new FailsWithoutCrash(place + error.message, session.lines());
    }
  });
}

/** For a step or a look that has failed: the message, with what the services have said. */
export async function withComplaint(session: Session, failure: string): Promise<BadInput> {
  const { leftOut } = session.host.project;
  const message =
    leftOut.length === 0 ? failure : `${failure}\nOnly images run in a crash test, so it lacks ${leftOut.join(', ')}.`;
  // A server may log a request only after its answer.
  await session.host.sleep(crashLimits.steadyMs);
  const complaint = session.complaint();
  if (complaint !== undefined) return new BadInput(`${message}\n${complaint.service} said: ${complaint.line}`);
  const last = mostTelling(session.host.lines.map(({ text }) => text));
  return new BadInput(last === '' ? message : `${message}\nThe last line of the services was: ${last}`);
}
