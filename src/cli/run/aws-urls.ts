// Version 1 of the AWS CLI replaces a parameter that is a URL with what it downloads from there.
// Only a setting in the profile turns that off: there is no option or variable for it.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { expandTilde } from '../../core/home-paths.js';
import { createTemporaryFolder } from '../../home/temporary-folder.js';

const SETTING = 'cli_follow_urlparam = false';
const HAS_SETTING = /^\s*cli_follow_urlparam\s*[=:]/im;
const SECTION_START = /^(?=[ \t]*\[)/m;
/** These options take a document, so a script that gives them a URL wants the download. */
const DOCUMENT_OPTION = /^--[\w-]*(?:policy|document|json|cert|certificate|anchor|blob)$/;

interface TemporaryConfig extends Disposable {
  readonly path: string;
}

/** Copies the user's configuration and adds the setting, if a parameter is a URL. */
export function preventDownloads(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): TemporaryConfig | undefined {
  const words = args.flatMap((arg) => /^(--[\w-]+)=(.*)$/s.exec(arg)?.slice(1) ?? arg);
  const optionsWithUrl = words.filter(
    (word, at) => word !== '--endpoint-url' && /^https?:\/\//.test(words[at + 1] ?? ''),
  );
  if (optionsWithUrl.some((option) => DOCUMENT_OPTION.test(option))) return undefined;
  // `aws configure` must change the real file
  if (optionsWithUrl.length === 0 || words.includes('configure')) return undefined;

  const named = words.findLast((_, at) => words[at - 1] === '--profile');
  const profile = named ?? env['AWS_DEFAULT_PROFILE'] ?? env['AWS_PROFILE'] ?? 'default';
  const source = expandTilde(env['AWS_CONFIG_FILE'] ?? '~/.aws/config');
  const config = tryOr(() => readFileSync(source, 'utf8'), '');
  const folder = createTemporaryFolder();
  const path = join(folder, 'aws-config');
  writeFileSync(path, addSetting(config, profile), { mode: 0o600 });
  return { path, [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
}

function addSetting(config: string, profile: string): string {
  const sections = config.split(SECTION_START);
  const at = sections.findLastIndex((section) => readProfileName(section) === profile);
  const section = sections[at];
  if (section === undefined) return `${config}\n[profile "${profile}"]\n${SETTING}\n`;
  if (HAS_SETTING.test(section)) return config;
  // a line that is indented further than the one before it would continue that line's value
  const indent = /^[ \t]*/.exec(sections[at + 1] ?? '')?.[0] ?? '';
  return sections.with(at, `${section}\n${indent}${SETTING}\n`).join('');
}

function readProfileName(section: string): string | undefined {
  const heading = /^\s*\[(.*?)\]/.exec(section)?.[1] ?? '';
  return heading === 'default' ? heading : /^profile\s+["']?(.*?)["']?\s*$/.exec(heading)?.[1];
}
