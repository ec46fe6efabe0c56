import type { Command } from '../command.js';

export function define(program: Command): void {
  const group = program
    .command('softhsm')
    .description("put Keyspan in the place of SoftHSM2's library, for programs that lose LD_AUDIT");
  const add = (name: string, description: string): Command =>
    group
      .command(name)
      .description(description)
      .option('--prefix <path>', 'look for the library under this root folder instead of /')
      .option('--json', 'print JSON');
  add(
    'install',
    "move SoftHSM2's library aside, and put Keyspan's in its place (needs a C compiler)",
  ).handleLazily(async () => (await import('./install.js')).install);
  add('uninstall', "put SoftHSM2's own library back").handleLazily(
    async () => (await import('./install.js')).uninstall,
  );
}
