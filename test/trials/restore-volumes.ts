// Backs up busy clusters, destroys them, and restores them on fresh hosts. Arguments choose parts: `databases` has
// PostgreSQL on a local and a replicated claim, and `applications` has containers, and a volume that is saved with tar.
// Needs root. Each part names what else it takes.

import { restoreApplications } from './restore-volumes/applications.ts';
import { restoreDatabases } from './restore-volumes/databases.ts';
import { runParts } from './runner/parts.ts';

await runParts({
  databases: { needs: 'QEMU, restic and PostgreSQL', run: restoreDatabases },
  applications: { needs: 'Docker', run: restoreApplications },
});
