// Finds where a path that doesn't exist yet would be created.

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';

/** The path itself, if it exists. */
export const existingAncestor = (path: string): string => (existsSync(path) ? path : existingAncestor(dirname(path)));
