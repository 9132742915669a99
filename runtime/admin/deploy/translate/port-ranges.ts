// Joins the ports of a range again, which Compose prints one by one.

import { includesNodePorts, nodePortRange, portRunsIn } from '../../../../cluster/objects/values/port-ranges.ts';
import { lackOf, mayUse } from './context.ts';
import type { ServiceContext } from './context.ts';
import type { Published } from './published-ports.ts';

/** A shorter run of ports is listed, as Kubernetes has it. */
const rangePortsMin = 32;
/** Each listed port takes one of the cluster's 2,768 node ports, and rules on every node. */
const listedPortsMax = 1_000;

/** The first port of each long run stands for all of it. */
export function withRangesJoined(context: ServiceContext, ports: readonly Published[]): Published[] {
  const mayJoin = mayUse(context.surroundings, 'port-ranges');
  const unchanged = ports.filter(({ port, targetPort }) => port === targetPort);
  const ranges = portRunsIn(unchanged, ({ protocol, isPublic }) => `${protocol} ${isPublic}`)
    .filter((run) => mayJoin && run.length >= rangePortsMin)
    .flatMap((run) => {
      const range = { ...run[0], lastPort: run[0].port + run.length - 1 };
      return includesNodePorts(range) ? [] : { run, range };
    });
  const joined = new Set(ranges.flatMap(({ run }) => run));
  const listed = ports.filter((each) => !joined.has(each));
  if (listed.length > listedPortsMax) {
    const remedy = mayJoin
      ? `write ranges with the same numbers on both sides, outside ${nodePortRange.port}-${nodePortRange.lastPort}`
      : `for a range of any length, ${lackOf('port-ranges')}`;
    context.refuse(
      'ports',
      `at most ${listedPortsMax} ports are published one by one; ${remedy}, or use network_mode: host`,
    );
  }
  return [...listed, ...ranges.map(({ range }) => range)];
}
