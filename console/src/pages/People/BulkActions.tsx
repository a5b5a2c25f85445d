import type { UserJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { may, useMe } from '../../api/me'
import { WriteButton } from '../../components/WriteButton'
import { texts } from '../../lib/texts'
import { isDeactivated, type What } from './targets'

const t = texts.company.bulk

/** BulkActions offers what can be done with the selected users. */
export function BulkActions({ users, onDo }: { users: readonly UserJson[]; onDo: (what: What) => void }) {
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
      {may(me, 'activate_user') && users.some(isDeactivated) && (
        <WriteButton size="xs" variant="default" onClick={() => onDo('activate')}>
          {t.activate}
        </WriteButton>
      )}
      {may(me, 'deactivate_user') && !users.every(isDeactivated) && (
        <WriteButton size="xs" variant="default" onClick={() => onDo('deactivate')}>
          {t.deactivate}
        </WriteButton>
      )}
    </>
  )
}
