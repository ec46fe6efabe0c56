import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';

/**
 * Test programs exit before Java's optimizing compiler or parallel garbage collector pays off. Java
 * would write to the standard output that the class data archive has other modules.
 */
const OPTIONS = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xshare:auto -Xlog:cds=off';
/** `java Some.java` first compiles this program, which loads a thousand classes. */
const PROGRAM = `
public class Some {
  public static void main(String[] args) throws Exception {
    java.security.Signature.getInstance("SHA256withRSA");
  }
}`;

let options: string | undefined;

/**
 * A value for JAVA_TOOL_OPTIONS that makes short Java programs start faster without changing their
 * behaviour.
 */
export const javaOptions = (): string => (options ??= `${OPTIONS} ${sharedClasses()}`.trim());

/**
 * The option for a class data archive of this Java's compiler classes. The archive is cached in
 * `node_modules` across runs.
 */
function sharedClasses(): string {
  const find = ['-c', 'readlink -f "$(command -v java)"'];
  const which = execFileSync('bash', find, { encoding: 'utf8' });
  const folder = packageFile('node_modules/.cache/keyspan');
  const archive = join(folder, `java-${Math.trunc(statSync(which.trim()).mtimeMs)}.jsa`);
  if (!existsSync(archive)) {
    mkdirSync(folder, { recursive: true });
    const unfinished = mkdtempSync(`${archive}-`);
    try {
      const made = join(unfinished, 'made.jsa');
      writeFileSync(join(unfinished, 'Some.java'), PROGRAM);
      const words = [...OPTIONS.split(' '), `-XX:ArchiveClassesAtExit=${made}`, 'Some.java'];
      spawnSync('java', words, { cwd: unfinished });
      // a Java that cannot create the archive starts without one
      if (!existsSync(made)) return '';
      renameSync(made, archive);
    } finally {
      rmSync(unfinished, { recursive: true, force: true });
    }
  }
  return `-XX:SharedArchiveFile=${archive}`;
}
