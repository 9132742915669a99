// Runs inside a program's image, in place of each command that a manifest names. It replaces itself with what that command
// stands for, so the program is the container's first process. node-layer.ts joins this file and its imports into one script.

import { existsSync, readFileSync, writeSync } from 'node:fs';
import { launchOf } from './launch.ts';
import type { LaunchSettings } from './launch.ts';
import { imagePaths, savedOptionsVariable } from './paths.ts';

const { [savedOptionsVariable]: nodeOptions = '', ...env } = process.env;
const [, , path = '', ...args] = process.argv;
const settings = JSON.parse(readFileSync(imagePaths.settings, 'utf8')) as LaunchSettings;
const launch = launchOf(settings, { path, args, nodeOptions, isFirstProcess: process.pid === 1, exists: existsSync });

if (launch.kind === 'exit') {
  writeSync(2, launch.message);
  process.exit(launch.code);
}
if (launch.cwd !== undefined) process.chdir(launch.cwd);
process.execve?.(launch.argv[0], launch.argv, {
  ...env,
  ...(launch.nodeOptions && { NODE_OPTIONS: launch.nodeOptions }),
});
