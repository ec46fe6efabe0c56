import { describeArchiveDamage } from './archive-check.js';

/** as `engines` in package.json, about which npm only warns */
const NODE_MAJOR_MIN = 26;

function refuse(reason: string): void {
  process.stderr.write(`keyspan: ${reason}\n`);
  process.exitCode = 1;
}

/** @returns why Keyspan refuses this Node.js, if it does */
export function describeOldNode(): string | undefined {
  const { node } = process.versions;
  if (Number.parseInt(node, 10) >= NODE_MAJOR_MIN) return undefined;
  return `Node.js ${node} is too old. Install Node.js ${NODE_MAJOR_MIN}`;
}

/** Runs an executable. It uses little other code, so it can report that the rest is damaged. */
export async function runEntryPoint(main: (args: string[]) => Promise<number>): Promise<void> {
  const oldNode = describeOldNode();
  if (oldNode !== undefined) return refuse(`${oldNode}, or use Keyspan's archive.`);
  try {
    process.exitCode = await main(process.argv.slice(2));
  } catch (error) {
    const damage = describeArchiveDamage();
    if (damage === undefined) throw error;
    refuse(damage);
  }
}
