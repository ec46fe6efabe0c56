import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { isOnPath, readVariable } from '../core/processes/environment.js';
import { runTool, type BuildJob } from './compiler.js';

/** These short runs end before Java's optimizing compiler pays off. */
const QUICK_START = ['-J-XX:TieredStopAtLevel=1', '-J-XX:+UseSerialGC'];

/**
 * Compiles the `.java` files among the sources into a jar.
 * @throws KeyspanError KeyspanConfig if there is no JDK, or if it fails
 */
export async function compileJar({ output, title, sources, flags }: BuildJob): Promise<void> {
  const classes = join(dirname(output), 'classes');
  const files = sources.filter((path) => path.endsWith('.java'));
  const [javac, jar] = [findTool('javac', title), findTool('jar', title)];
  mkdirSync(classes);
  await runTool(javac, [...QUICK_START, ...flags, '-d', classes, ...files], title);
  await runTool(jar, [...QUICK_START, 'cf', output, '-C', classes, '.'], title);
}

function findTool(name: string, title: string): string {
  if (isOnPath(name)) return name;
  const home = readVariable('JAVA_HOME');
  if (home !== undefined) return join(home, 'bin', name);
  const advice = 'install default-jdk-headless (on Fedora, java-devel), or set JAVA_HOME';
  throw new KeyspanError('KeyspanConfig', `Building ${title} needs a JDK: ${advice}.`);
}
