// Runs the controller against the cluster of $KUBECONFIG: node main.mts

import { runController } from 'shoal';
import controller from './fixed.mts';

runController(controller);
