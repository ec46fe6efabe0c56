import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { awsInterpreter } from '../aws/aws-cli.js';

/** One block of commands from the AWS CLI's manual, verbatim. */
export interface CliExample {
  /** the page, and the 1-based index among its blocks that run `aws`: `create-key 2` */
  readonly name: string;
  readonly script: string;
  /** the block that shows the output; it is rarely valid JSON */
  readonly output: string | undefined;
  /** files whose contents the page shows */
  readonly files: ReadonlyMap<string, string>;
}

/** Python code that prints the folder of the awscli package, which contains the examples. */
const PRINT_PACKAGE_PATH = 'import awscli; print(awscli.__path__[0])';

/**
 * The folder of a service's examples.
 * @throws Error if /usr/bin/aws comes without them
 */
export function examplesFolder(service: string): string {
  const [interpreter, ...args] = awsInterpreter();
  const options = { encoding: 'utf8' } as const;
  const folder = execFileSync(interpreter, [...args, '-c', PRINT_PACKAGE_PATH], options).trim();
  const path = join(folder, 'examples', service);
  if (!existsSync(path)) throw new Error(`no examples in ${path}: apt-get install awscli`);
  return path;
}

/** The blocks that run `aws SERVICE`, in page order. Blocks for Windows are left out. */
export function cliExamples(service: string): readonly CliExample[] {
  const folder = examplesFolder(service);
  return readdirSync(folder)
    .filter((file) => file.endsWith('.rst'))
    .sort()
    .flatMap((file) =>
      parseExamples(readFileSync(join(folder, file), 'utf8'), basename(file, '.rst')),
    );
}

/** The examples of one page. */
export function parseExamples(page: string, name: string): readonly CliExample[] {
  const blocks = parseBlocks(page);
  const files = new Map(
    blocks.flatMap(({ before, text }) => {
      const [, file] = /^Contents of ``(.+)``::$/.exec(before) ?? [];
      return file === undefined ? [] : [[file, text] as const];
    }),
  );
  const command = new RegExp(`^(?:\\$ )?(?:aws )?(?:kms )?${name} |^(?:\\$ )?aws kms `, 'm');
  return blocks
    .map((block, at) => ({ ...block, next: blocks[at + 1]?.text }))
    .filter(({ text, heading }) => command.test(text) && !heading.includes('Windows'))
    .map(({ text, next }, at) => ({
      name: `${name} ${at + 1}`,
      script: text,
      output: next?.startsWith('{') ? next : undefined,
      files,
    }));
}

/** The field names that appear in an output, at any depth. */
export function fieldsShown(output: string): ReadonlySet<string> {
  return new Set([...output.matchAll(/"(\w+)"\s*:/g)].map(([, name = '']) => name));
}

interface Block {
  /** the nearest preceding line in bold, which says what the example is for */
  readonly heading: string;
  /** the line that ends in `::` */
  readonly before: string;
  readonly text: string;
}

/** The literal blocks of a page in reStructuredText. */
function parseBlocks(page: string): Block[] {
  const blocks: Block[] = [];
  let heading = '';
  let before: string | undefined;
  let lines: string[] = [];
  const end = (): void => {
    const margin = /^ */.exec(lines.find((line) => line.trim() !== '') ?? '')?.[0].length ?? 0;
    const text = lines
      .map((line) => line.slice(margin))
      .join('\n')
      .trim();
    if (before !== undefined && text !== '') blocks.push({ heading, before, text });
    [before, lines] = [undefined, []];
  };
  // some pages have Windows line endings
  for (const line of page.split(/\r?\n/)) {
    if (before !== undefined && /^(?:\s|$)/.test(line)) lines.push(line);
    else {
      if (before !== undefined) end();
      if (line.startsWith('**')) heading = line;
      if (line.trimEnd().endsWith('::')) before = line.trimEnd();
    }
  }
  end();
  return blocks;
}
