package cli

import "fmt"

// SizeText is a number of bytes for people.
func SizeText(n uint64) string {
	const units = "KMGTPE"
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	f := float64(n) / (1 << 10)
	at := 0
	for ; f >= 1<<10 && at < len(units)-1; at++ {
		f /= 1 << 10
	}
	return fmt.Sprintf("%.1f %ciB", f, units[at])
}
