// Reads and amends vitest's descriptions of files, suites and tests.
import type { RunnerTask, RunnerTestCase, RunnerTestSuite, TestError } from 'vitest';

/** The task and the suites around it, outermost first. The file is not among them. */
const listLineage = (task: RunnerTask): RunnerTask[] =>
  task === task.file ? [] : [...(task.suite ? listLineage(task.suite) : []), task];

/** The name that vitest's reports show. */
export const formatName = (task: RunnerTask): string =>
  [task.file, ...listLineage(task)].map(({ name }) => name).join(' > ');

/** A sequential test in a concurrent suite still runs beside the other suites. */
export const isConcurrent = (task: RunnerTask): boolean =>
  listLineage(task).some(({ concurrent }) => concurrent === true);

/** Whether another test follows at once, with no `beforeAll` or `afterAll` between the two. */
export function isFollowedByTest(task: RunnerTask): boolean {
  const { tasks, shuffle } = task.suite ?? task.file;
  const next = tasks[tasks.indexOf(task) + 1];
  return !shuffle && !isConcurrent(task) && next?.type === 'test' && next.mode === 'run';
}

/** Whether a test that has no error counts as passed. An error would make `test.fails` pass. */
export const canPass = ({ fails, result }: RunnerTestCase): boolean =>
  !fails && result?.state !== 'skip';

/** The suite, and all suites inside it. */
export const listSuites = (suite: RunnerTestSuite): RunnerTestSuite[] => [
  suite,
  ...suite.tasks.flatMap((task) => (task.type === 'suite' ? listSuites(task) : [])),
];

/** Some reporters print an error's message, and others its stack. */
export function appendToError(error: TestError, text: string): void {
  // a test may throw any object
  const { message = '', stack } = error as Partial<TestError>;
  error.message = `${message}\n\n${text}\n`;
  if (stack?.includes(message)) error.stack = stack.replace(message, () => error.message);
  else if (stack !== undefined) error.stack = `${error.message}\n${stack}`;
}
