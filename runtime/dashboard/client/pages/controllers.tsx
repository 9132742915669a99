// The statecharts of the scheduler and the controllers.

import type { VNode } from 'preact';
import { dashboardPath } from '../data/api.ts';
import type { PageProps } from '../data/view.ts';
import { Heading } from '../parts/layout.tsx';
import { Actors } from '../statechart/actors.tsx';

export function ControllersPage({ route }: PageProps): VNode {
  return (
    <>
      <Heading title="Controllers">
        The scheduler and the controllers run on the leader, and move with each election.
      </Heading>
      <div class="card">
        <Actors path={dashboardPath('controllers')} route={route} />
      </div>
    </>
  );
}
