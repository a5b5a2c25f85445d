// Package clocks has the three clocks of a member.
//
//   - Elapsed measures intervals, including a suspension of the machine. It bounds staleness.
//   - RunTime measures intervals without the pauses of the process. It times disks and peers, which
//     must not be blamed for such a pause.
//   - Wall is the time of day, with the evidence for and against it from the other voters. It decides
//     expirations, and when data may be deleted by age.
//
// Pauses tells from Elapsed which requests a pause may have delayed.
//
// Invariants of Wall:
//
//   - The clock is disputed while a voter contradicts it and no majority of the voters supports it.
//     Fault then returns an error, from the very next reading after a step of the local clock.
//   - Network delay widens a sample, but never moves it, so delay alone disputes no clock.
//   - ConfirmedTime never exceeds what the voters or the monotonic clock confirm, also after a restart.
//
// Each type has one mutex, and calls nothing outside this package while it holds it, except Now.
package clocks
