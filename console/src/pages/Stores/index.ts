import './stores.css'

export { Store } from './Store'
export { Stores } from './Stores'
