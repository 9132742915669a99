// Checks `logging`. The nodes store and rotate the output of every container, whatever the file says.

import type { ServiceContext } from './context.ts';

/** Like the nodes, these drivers keep the output in files on the machine. */
const localDrivers = ['json-file', 'local'];
/** These only say how Docker rotates those files. */
const rotationOptions = ['max-size', 'max-file', 'compress'];

export function checkLogging({ service, surroundings, refuse, warn }: ServiceContext): void {
  const { driver = '', options } = service.logging ?? {};
  const stored = "the nodes store every service's output";
  if (driver === 'none') {
    // A simulation is no place for real secrets, and its report needs the output.
    if (surroundings.isSimulated === true || surroundings.isAsUnderDocker === true)
      warn('logging.driver', `ignored: ${stored}`);
    else
      refuse(
        'logging.driver',
        `none can't work, because ${stored}; remove it, and have the command send what must stay off the disk to /dev/null`,
      );
  } else if (driver !== '' && !localDrivers.includes(driver)) {
    warn('logging.driver', `ignored: ${stored}, and send none to ${driver}; read it with \`shoal compose logs\``);
  } else {
    const others = Object.keys(options ?? {}).filter((name) => !rotationOptions.includes(name));
    if (others.length > 0) warn('logging.options', `ignored: ${others.join(', ')}`);
  }
}
