// The file as the server reads it: the page has no opinion of its own about what a row is.
import { post } from '../../api/client'
import type { ReadUserFileResponseJson } from '../../api/gen/pemba/portal/v1/people_pb'
import { readText } from '../../lib/textFile'

/** UserFile is a file of people: its bytes, and what the server makes of them. */
export type UserFile = { bytes: string; read: ReadUserFileResponseJson }

/** readUserFile has the server read what was chosen or pasted. The server takes only Unicode, so any other encoding is converted first. */
export async function readUserFile({ file, encoding }: { file: Blob; encoding: string }): Promise<UserFile> {
  const bytes = await base64(encoding === 'utf-8' ? file : new Blob([await readText(file, encoding)]))
  return { bytes, read: await post<ReadUserFileResponseJson>('/portal/v1/users:read', { file: bytes }) }
}

const base64 = (file: Blob): Promise<string> => new Promise((resolve, reject) => {
  const reader = new FileReader()
  reader.onload = () => { resolve(String(reader.result).replace(/^[^,]*,?/, '')) }
  reader.onerror = () => { reject(reader.error ?? new Error('the file cannot be read')) }
  reader.readAsDataURL(file)
})
