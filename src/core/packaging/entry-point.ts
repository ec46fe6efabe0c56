import { describeArchiveDamage } from './archive-check.js';

/** Runs an executable. It uses little other code, so it can report that the rest is damaged. */
export async function runEntryPoint(main: (args: string[]) => Promise<number>): Promise<void> {
  try {
    process.exitCode = await main(process.argv.slice(2));
  } catch (error) {
    const damage = describeArchiveDamage();
    if (damage === undefined) throw error;
    process.stderr.write(`keyspan: ${damage}\n`);
    process.exitCode = 1;
  }
}
