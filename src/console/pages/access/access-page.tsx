import { Command } from '../components/command.js';
import { TextField } from '../components/fields.js';
import { Empty, ErrorNotice, Page } from '../components/layout.js';
import { useEdit } from '../components/edit.js';
import { PairsField } from '../components/pairs-field.js';
import { installation } from '../state/live.js';
import { usePrincipals } from '../state/principals.js';
import { useQuery } from '../state/query.js';
import { params, setParams } from '../state/route.js';
import { Decision } from './decision.js';
import { addStatement, PolicyEditor } from './policy-editor.js';
import { ACTIONS, formatCommand, readAction, readQuestion, takesRegion } from './question.js';

export function AccessPage() {
  const question = readQuestion(params.value, installation.value?.account ?? '');
  // for an S3 action, the key is the one that S3 would use
  const isS3 = question?.action.startsWith('s3:');
  const ofS3 = useQuery('PolicyExplain', isS3 ? question : undefined);
  const keyName = isS3 ? ofS3.data?.kms?.resource : question?.key;
  const region = isS3 ? undefined : question?.region;
  const shown = useQuery('KeyShow', keyName === undefined ? undefined : { key: keyName, region });
  const key = shown.isOutdated ? undefined : shown.data;
  const edit = useEdit(key, 'policy');
  const decided = useQuery('PolicyExplain', question, `${key?.arn} ${edit.saved}`);
  const saved = { ...decided, isOutdated: [ofS3, shown, decided].some((one) => one.isOutdated) };
  const edited = useQuery(
    'PolicyExplain',
    question && key && { ...question, keyPolicy: edit.value },
  );
  return (
    <Page
      title="Access"
      summary="Why a request would be allowed or denied. Asking changes nothing."
    >
      <div class="panel panel-body">
        <QuestionFields />
        {question && <Command text={formatCommand(question)} />}
        {!saved.isOutdated && <ErrorNotice error={saved.error} />}
      </div>
      {!question && (
        <div class="panel">
          <Empty title="Choose a key or an action">
            The decision appears here statement by statement, beside the key's policy. A denied
            request in the audit log links here with its fields filled in.
          </Empty>
        </div>
      )}
      {saved.data && (
        <div class="columns">
          <Decision
            saved={saved}
            drafted={edit.isEdited ? edited : undefined}
            remarks={edited.data?.remarks ?? []}
            wasDenied={params.value['recorded'] === 'denied'}
            onAdd={
              key?.manager === 'CUSTOMER'
                ? (statement) => edit.onInput(addStatement(edit.value, statement))
                : undefined
            }
          />
          {key && <PolicyEditor details={key} edit={edit} checked={edited} />}
        </div>
      )}
    </Page>
  );
}

function QuestionFields() {
  const bind = (name: string) => ({
    value: params.value[name] ?? '',
    // the audit record is about the question that the link has brought, and no other
    onInput: (text: string) => setParams({ [name]: text, recorded: undefined }),
  });
  const found =
    useQuery('KeyList', { search: params.value['key']?.trim(), limit: 20 }).data?.keys ?? [];
  const { takesKey, takesResource } = readAction(params.value['action']);
  const buckets = useQuery('BucketList', takesResource ? {} : undefined).data?.buckets ?? [];
  const { account, region } = installation.value ?? {};
  const keys = found.map((key) =>
    key.account === account && key.region === region ? (key.aliases[0] ?? key.id) : key.arn,
  );
  return (
    <div class="fields">
      <TextField
        label="Principal"
        placeholder="the account's root"
        suggestions={usePrincipals()}
        {...bind('principal')}
      />
      <TextField
        label="Action"
        placeholder="kms:Decrypt, s3:GetObject"
        suggestions={ACTIONS}
        {...bind('action')}
      />
      {takesResource && (
        <TextField
          label="Resource"
          placeholder="s3://BUCKET/KEY"
          suggestions={buckets.map((name) => `s3://${name}`)}
          {...bind('resource')}
        />
      )}
      {takesKey && (
        <>
          <TextField
            label="Key"
            placeholder="Id, alias or ARN"
            suggestions={keys}
            {...bind('key')}
          />
          <PairsField label="Encryption context" placeholder="name=value" {...bind('context')} />
        </>
      )}
      <PairsField
        label="Condition keys"
        placeholder="aws:SourceIp=::1"
        isRepeatable
        {...bind('conditions')}
      />
      {takesRegion(params.value) && (
        <TextField label="Region" placeholder={region ?? ''} {...bind('region')} />
      )}
    </div>
  );
}
