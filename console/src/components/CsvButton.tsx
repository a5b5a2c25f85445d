import { Button } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { useMe } from '../api/me'
import { messageOf } from '../api/messages'
import { allNames } from '../api/portal/names'
import { csv, download } from '../lib/download'
import { decodeObjects } from '../lib/ids'
import { saved } from './Announcer'

type Props = { file: string; objects: () => string[]; rows: (nameOf: (object: string) => string) => string[][]; children: string }

/** CsvButton downloads a table with its objects as the page shows them: with the text of encoded ids, and with names. */
export function CsvButton({ file, objects, rows, children }: Props) {
  const me = useMe()
  const save = async () => {
    const names = await allNames(me, objects())
    const nameOf = (object: string) => {
      const known = names.get(object)
      return known?.about ? `${known.name} (${known.about})` : (known?.name ?? '')
    }
    download(file, csv(rows(nameOf).map((row) => row.map(decodeObjects))), 'text/csv')
  }
  const saving = useMutation({ mutationFn: save, onError: (e) => saved(messageOf(e)) })
  return (
    <Button variant="default" size="compact-sm" loading={saving.isPending} onClick={() => saving.mutate()}>
      {children}
    </Button>
  )
}
