import { useState } from 'react'
import { Paper } from '@mantine/core'
import type { SymbolJson } from '../../api/gen/pemba/console/v1/schema_tools_pb'
import { useModelDiagnosis } from '../../api/modelTools'
import { Loading } from '../../components/Loading'
import { texts } from '../../lib/texts'
import Diagram from '../Schema/Diagram'
import { parentOf } from '../Schema/symbols'
import { Failed } from './states'
import '../Schema/schema.css'

/** ModelDiagram draws a stored model. Selecting a type shows only its neighbours. */
export default function ModelDiagram({ text }: { text: string }) {
  const diagnosis = useModelDiagnosis(text)
  const [marked, mark] = useState<SymbolJson>()
  if (diagnosis.isPending) return <Loading />
  if (diagnosis.isError) return <Failed query={diagnosis} what={texts.stores.model.reading} />
  const { symbols = [] } = diagnosis.data
  return <Paper withBorder className="stores-diagram"><Diagram symbols={symbols} current={marked} onChoose={(s) => mark(parentOf(symbols, s) ?? s)} onAll={() => mark(undefined)} /></Paper>
}
