// `policy explain --use`: whether one of AWS's services can use a key.
import { printable } from '../../core/text/printable-text.js';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import { SERVICE_USES } from '../../protocol/aws/service-uses.js';
import type { DecidedCall, UseAnswer, UseFix, UseQuestion } from '../../protocol/aws/use-answer.js';
import { EXIT, print, printJson } from '../../terminal/output.js';

interface Options {
  readonly home?: string | undefined;
  readonly json?: boolean | undefined;
}

/** @returns the exit code: 0 only if the use works */
export async function askAboutUse(question: UseQuestion, options: Options): Promise<number> {
  if (question.use === 'help') return listUses(options);
  const answer = await callOperator(findHome(options.home), 'PolicyExplainUse', question);
  if (options.json) printJson(answer);
  else print(formatAnswer(answer).map(printable).join('\n'));
  return answer.answer === 'works' ? EXIT.ok : EXIT.failed;
}

function listUses({ json }: Options): number {
  const uses = Object.entries(SERVICE_USES).map(([use, { protects, by = {} }]) => ({
    use,
    protects,
    by: Object.keys(by),
  }));
  const lines = uses.map(({ use, protects, by }) => {
    return `${use.padEnd(22)}${protects}${by.length > 0 ? `; --by ${by.join(', ')}` : ''}`;
  });
  if (json) printJson(uses);
  else print(lines.join('\n'));
  return EXIT.ok;
}

function formatAnswer(answer: UseAnswer): string[] {
  const { key, keyProblem, calls, failure, fixes, outage, remarks } = answer;
  const byCaller = [...Map.groupBy(calls, ({ principal }) => principal)];
  return [
    `Calls on ${key}`,
    ...byCaller.flatMap(([principal, own]) => [`  by ${principal}`, ...own.flatMap(formatCall)]),
    '',
    [`${answer.answer.toUpperCase()}.`, keyProblem, failure && `On AWS: ${failure}`]
      .filter(Boolean)
      .join(' '),
    ...fixes.flatMap(formatFix),
    ...(outage ? ['', outage] : []),
    '',
    ...remarks,
  ];
}

function formatCall(call: DecidedCall): string[] {
  const { action, grantee, result, evidence, neededIf, reason } = call;
  const need = neededIf && result !== 'allowed' ? `; needed only if ${neededIf}` : '';
  const why = reason ? [`             ${reason}`] : [];
  return [
    `    ${result.padEnd(9)}${action}${grantee ? ` to ${grantee}` : ''} (${evidence}${need})`,
    ...why,
  ];
}

const formatFix = ({ statements, grant, remarks }: UseFix): string[] => [
  '',
  ...statements.flatMap((fix) => [`Add to ${fix.where}:`, `  ${JSON.stringify(fix.statement)}`]),
  ...(grant ? ["Call CreateGrant from the role's account:", `  ${JSON.stringify(grant)}`] : []),
  ...remarks,
];
