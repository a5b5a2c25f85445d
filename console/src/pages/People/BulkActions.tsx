import { may, useMe } from '../../api/me'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import type { What } from './Bulk'

const t = texts.company.bulk

/** BulkActions offers what can be done with the selected users. */
export function BulkActions({ onDo }: { onDo: (what: What) => void }) {
  const me = useMe()
  const includes = me.services.some((s) => s.permissions.includes('include_user'))
  return (
    <>
      {may(me, 'manage_groups') && (
        <WriteButton size="xs" variant="default" onClick={() => onDo('group')}>
          {t.group}
        </WriteButton>
      )}
      {includes && (
        <WriteButton size="xs" variant="default" onClick={() => onDo('service')}>
          {t.service}
        </WriteButton>
      )}
      {may(me, 'deactivate_user') && (
        <WriteButton size="xs" variant="default" onClick={() => onDo('deactivate')}>
          {t.deactivate}
        </WriteButton>
      )}
    </>
  )
}
