// The process that `startRole` runs on a test host.

import { trafficClient } from './traffic-load.ts';
import { writer } from './write-load.ts';

({ traffic: trafficClient, writer })[process.argv[2]]();
