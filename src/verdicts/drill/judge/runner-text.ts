// Removes the parts of an output in which a test runner or a build tool itself says FAILED. Pure.
import { stripVTControlCharacters } from 'node:util';

/** Each matches only the runner's part of a line, because a test's own message may follow. */
const RUNNER_PARTS: readonly RegExp[] = [
  // pytest's summary, also with xdist, and its verbose progress
  /^(?:\[gw\d+\] (?:\[ *\d+%\] )?)?FAILED \S+\.py\b\S*/,
  /^\S+\.py::.*? FAILED(?= *(?:\[ *\d+%\])? *$)/,
  // the same, after a test has printed something
  /^FAILED *(?:\[ *\d+%\])? *$/,
  // unittest
  /^FAILED \((?:failures|errors)=/,
  // Rust and Deno
  /^.* \.\.\. FAILED(?: \(\w+\))? *$/,
  /^(?:test result: FAILED\.|FAILED \| \d+ passed)/,
  // Gradle, Ant and Bazel
  /^(?:\S.* > .*|> Task \S+) FAILED *$/,
  /^BUILD FAILED\b/,
  /^ *\[junit\] Tests? .*FAILED *$/,
  /^\/\/\S+ +FAILED in /,
  // TestNG
  /^FAILED: [\w.$]+ *$/,
  // GoogleTest, Ginkgo and CTest
  /\[ *FAILED *\]/,
  /^ *\d+ FAILED TESTS?\b/,
  /^The following tests FAILED:/,
  // ScalaTest
  /\*\*\* (?:\d+ TESTS? )?FAILED \*\*\*/,
  // Ansible
  /^fatal: \[.*?\]: FAILED!|^FAILED - RETRYING:/,
  // the source code that Jest and vitest quote
  /^[ >]*\d+ ?\|.*/,
];

/** Reaches from the title of a failed test to its captured output, or to pytest's next section. */
const PYTEST_TRACEBACK = /^_+ .+ _+\n(?:(?![-=]{3}).*\n)*/gm;
const PYTEST_SOURCE = /^[> ] {3}.*\n/gm;

export function removeRunnerText(output: string): string {
  const plain = stripVTControlCharacters(output).replaceAll('\r', '');
  return plain
    .replace(PYTEST_TRACEBACK, (traceback) => traceback.replace(PYTEST_SOURCE, ''))
    .split('\n')
    .map((text) => RUNNER_PARTS.reduce((rest, part) => rest.replace(part, ''), text))
    .join('\n');
}
