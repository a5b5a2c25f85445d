import { useEffect, useRef } from 'react'
import { Badge, Button, Group, Stack, Text, Title, UnstyledButton } from '@mantine/core'
import type { SandboxCoverageJson, UntestedRuleJson } from '../../api/gen/pemba/console/v1/sandbox_pb'
import { count, plural } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.sandbox.coverage

type Props = {
  /** coverage is missing if an expectation failed. */
  coverage: SandboxCoverageJson | undefined
  selected: UntestedRuleJson | undefined
  /** old is whether a file has changed since, so that the proposals may no longer hold. */
  old: boolean
  onSelect: (rule: UntestedRuleJson) => void
  onAdd: (rule: UntestedRuleJson) => void
}

/** Coverage lists the rules that no expectation protects. */
export function Coverage({ coverage, selected, old, onSelect, onAdd }: Props) {
  const tested = coverage?.tested ?? 0
  const rules = coverage?.rules ?? []
  const total = t.total(String(coverage?.percent ?? 0), count(tested), plural(tested + (coverage?.untested ?? 0), 'rule'))
  const exempt = coverage?.exempt ? t.exempt(count(coverage.exempt)) : ''
  const redundant = coverage?.redundant ? t.redundant(count(coverage.redundant)) : ''
  const neverDenied = (coverage?.neverDenied ?? []).map((name) => `\`${name}\``).join(', ')
  return (
    <section aria-labelledby="sandbox-coverage">
      <Group justify="space-between">
        <Title order={2} size="h5" id="sandbox-coverage">
          {t.title}
        </Title>
        <Text size="sm" role="status">
          {coverage ? total + exempt + redundant : t.needsPassing}
        </Text>
      </Group>
      {rules.length > 0 && (
        <Text size="xs" c="dimmed">
          {t.hint}
        </Text>
      )}
      <ul className="app-rail-list">
        {rules.map((rule, i) => (
          <Rule key={i} rule={rule} open={rule === selected} old={old} onSelect={onSelect} onAdd={onAdd} />
        ))}
        {coverage?.notes?.map((note, i) => (
          <li key={i} className="app-change">
            <Text size="sm">
              <Sentence text={note} />
            </Text>
          </li>
        ))}
        {neverDenied && (
          <li className="app-change">
            <Text size="sm">
              <Sentence text={t.neverDenied(neverDenied)} />
            </Text>
          </li>
        )}
      </ul>
      {coverage && (
        <Text size="xs" c="dimmed">
          <Sentence text={t.limit} />
        </Text>
      )}
    </section>
  )
}

function Rule({ rule, open, old, onSelect, onAdd }: { rule: UntestedRuleJson; open: boolean } & Pick<Props, 'old' | 'onSelect' | 'onAdd'>) {
  const item = useRef<HTMLLIElement>(null)
  useEffect(() => {
    if (open) item.current?.scrollIntoView({ block: 'nearest' })
  }, [open])
  const { section = '', expectation } = rule.newCase ?? rule
  return (
    <li className="app-change" ref={item}>
      <UnstyledButton aria-expanded={open} onClick={() => onSelect(rule)}>
        <Group gap="xs" wrap="nowrap" align="baseline" component="span">
          <Badge component="span" variant="light" color={rule.restriction ? 'red' : 'gray'} className="app-step-mark">
            {rule.restriction ? t.restriction : t.grant}
          </Badge>
          <Text component="span" size="sm" fw={open ? 600 : undefined} className="app-grow">
            <Sentence text={rule.sentence ?? ''} />
          </Text>
        </Group>
      </UnstyledButton>
      {open && !expectation && (
        <Text size="sm" mt={4}>
          <Sentence text={rule.reason ?? ''} />
        </Text>
      )}
      {open && expectation && (
        <Stack gap={4} mt={4} align="flex-start">
          <Text size="sm">{rule.newCase ? t.confirmCase(section) : t.confirm(section)}</Text>
          {rule.newCase?.relationships?.map((line) => (
            <Text key={line} size="sm" className="app-mono">
              {line}
            </Text>
          ))}
          <Text size="sm" className="app-mono">
            {expectation}
          </Text>
          <Button size="compact-sm" variant="default" disabled={old} onClick={() => onAdd(rule)}>
            {rule.newCase ? t.addCase : t.add}
          </Button>
        </Stack>
      )}
    </li>
  )
}

/** Sentence shows a message of the server, in which backticks enclose code. */
function Sentence({ text }: { text: string }) {
  const parts = `${text.charAt(0).toUpperCase()}${text.slice(1)}.`.split('`')
  return (
    <>
      {parts.map((part, i) =>
        i % 2 === 1 ? (
          <code key={i} className="app-mono">
            {part}
          </code>
        ) : (
          part
        ),
      )}
    </>
  )
}
