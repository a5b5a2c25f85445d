import { useState } from 'react'
import { Anchor, Button, FileInput, Group, NativeSelect, Stack, Text, Textarea } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { faults } from '../../api/portal/fields'
import { Failure } from '../../components/Failure'
import { Form } from '../../components/Form'
import { csv, download } from '../../lib/download'
import { texts } from '../../lib/texts'
import { readUserFile, type UserFile } from './file'

const t = texts.company.import
const largest = 2 * 1024 * 1024 // bytes, as the server takes them
const encodings = Object.entries(t.encodings).map(([value, label]) => ({ value, label }))

const template = () => download('people.csv', '\ufeff' + csv([
  ['email', 'given_name', 'surname', 'job_title', 'manager_email', 'active', 'groups', 'services'],
  ['anna.berg@acme.example', 'Anna', 'Berg', 'Analyst', 'boss@acme.example', 'true', 'Claims; Reviewers', 'Modeler'],
]), 'text/csv')

/** Choose takes a file, or what is pasted. */
export function Choose({ onRead }: { onRead: (file: UserFile) => void }) {
  const [text, setText] = useState('')
  const [picked, setPicked] = useState<File | null>(null)
  const [encoding, setEncoding] = useState('utf-8')
  const [chosen, setChosen] = useState<UserFile>()
  const [error, setError] = useState('')
  const reading = useMutation({ mutationFn: readUserFile })
  const read = (file: Blob, encoding: string, then: (file: UserFile) => void) => {
    if (file.size > largest) setError(t.tooLarge)
    else reading.mutate({ file, encoding }, { onSuccess: then })
  }
  const fresh = () => {
    setError('')
    reading.reset()
  }
  const pick = (file: File | null, encoding: string) => {
    fresh()
    setPicked(file)
    setChosen(undefined)
    setText('')
    if (file) read(file, encoding, (f) => { setChosen(f); setText(f.read.text ?? '') })
  }
  const chooseEncoding = (name: string) => {
    setEncoding(name)
    if (picked) pick(picked, name)
  }
  const go = (file: UserFile) => {
    if (file.read.rows) onRead(file)
    else setError(t.noRows)
  }
  const refusal = faults(reading.error, ['file'])['file']
  return (
    <Form onSubmit={() => { if (chosen?.read.text === text) go(chosen); else read(new Blob([text]), 'utf-8', go) }}>
      <Stack maw={760}>
        <Text size="sm">{t.about} <Anchor component="button" type="button" size="sm" onClick={template}>{t.template}</Anchor></Text>
        <FileInput label={t.file} placeholder={t.pickFile} accept=".csv,.tsv,.txt,text/csv,text/tab-separated-values,text/plain" clearable clearButtonProps={{ 'aria-label': t.clearFile }} onChange={(file) => pick(file, encoding)} error={picked && !text && refusal} />
        <NativeSelect label={t.encoding} description={t.encodingHint} data={encodings} value={encoding} onChange={(e) => chooseEncoding(e.currentTarget.value)} />
        <Textarea label={t.paste} autosize minRows={6} maxRows={16} value={text} onChange={(e) => { setText(e.currentTarget.value); fresh() }} error={error || (picked && !text ? undefined : refusal)} spellCheck={false} styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }} />
        {reading.isError && !refusal && <Failure error={reading.error} what={t.file} />}
        <Group justify="flex-end"><Button type="submit" loading={reading.isPending} disabled={text.trim() === ''}>{t.next}</Button></Group>
      </Stack>
    </Form>
  )
}
