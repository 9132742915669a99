// All stand-ins. Each of these files adds its own to the list.

import './admission.ts';
import './containers.ts';
import './discovery.ts';
import './fields.ts';
import './jobs.ts';
import './namespaces.ts';
import './operations.ts';
import './pods.ts';
import './resize.ts';
import './services.ts';
import './volumes.ts';
import './workloads.ts';

export { standIns } from './stand-in.ts';
