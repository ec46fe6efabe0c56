// Test files share a process, so a command that runs in it must not change what later tests see.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { addHome } from '../../src/terminal/advised-home.js';
import { errorStyle } from '../../src/terminal/output.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test.each(['status', 'hsm list --json', 'hsm list --unknown'])(
  'the options of "%s" end with the command',
  async (line) => {
    const folder = temporaryDirectory();
    const home = join(folder, 'other');
    await quickKeyspan(['--home', home, ...line.split(' ')], { home: join(folder, 'usual') });
    expect(addHome('keyspan logs')).toBe('keyspan logs');
    expect(errorStyle).toEqual({ json: false, command: 'keyspan', isRemote: false });
  },
);
