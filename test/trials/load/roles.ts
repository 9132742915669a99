// The process that `startRole` runs on a test host.

import { consistencyClients } from '../consistency/clients.ts';
import { trafficClient } from './traffic-load.ts';
import { writer } from './write-load.ts';

({ traffic: trafficClient, writer, consistency: consistencyClients })[process.argv[2]]();
