// The program inside the Debian package's `preinst`. Its arguments are the data directory and the service's unit.

import { messageOf } from '../../cluster/error-message.ts';
import { refuseOldClusterOf } from '../../runtime/admin/service/upgradable.ts';

const [dir = '', unitPath = ''] = process.argv.slice(2);
try {
  await refuseOldClusterOf(dir, unitPath);
} catch (error) {
  console.error(`shoal: ${messageOf(error)}`);
  process.exitCode = 1;
}
