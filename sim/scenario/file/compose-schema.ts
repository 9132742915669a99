// A scenario's field `compose`.

import { z } from 'zod';

const paths = z.array(z.string().min(1));

export const composeSchema = z.union(
  [
    z.string().min(1),
    z.strictObject({
      folder: z.string().min(1).optional().describe("The project's folder. By default the first file's."),
      files: paths.min(1).optional().describe('By default those that Compose finds in the folder.'),
      envFiles: paths.optional().describe('Instead of .env.'),
      profiles: paths.optional(),
      name: z.string().min(1).optional().describe("The project's name, which is also its namespace."),
    }),
  ],
  'expected a folder, a compose file or a mapping',
);

export type ComposeField = z.output<typeof composeSchema>;
