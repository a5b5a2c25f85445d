package engine

import "slices"

// window is the range of subject ids for which a paginated lookup has to be right. Merging the
// members of many sets costs more than finding the sets, so a wide lookup keeps only the lowest
// ids. The range only shrinks, so every set that was answered is right within the final one.
type window struct {
	idRange
	size      int      // distinct ids that the range keeps
	threshold int      // ids that the lookup handles before it clips; smaller ones make member lists
	lowest    []string // of the ids that were read
	used      bool
}

// window returns nil if the lookup has to find all subjects.
func (e *Engine) window() *window {
	if e.Page.Size <= 0 {
		return nil
	}
	// Intersections and exclusions remove some ids, and the surplus serves the next pages.
	w := &window{size: 1024 + 4*e.Page.Size, threshold: mostListed}
	if e.smallPages {
		w.size, w.threshold = 1, 0
	}
	w.from, _ = resumeAt(e.Page.After)
	return w
}

// clip returns the part of a page that is in the window, and whether the next page can have any.
func (w *window) clip(page []Entry, more bool) ([]Entry, bool) {
	w.used = true
	page = entriesAfter(page, w.from)
	for i := range page {
		if w.endsBefore(page[i].ID) {
			return page[:i], false
		}
		if w.lowest = append(w.lowest, page[i].ID); len(w.lowest) == 2*w.size {
			slices.Sort(w.lowest)
			if w.lowest = slices.Compact(w.lowest); len(w.lowest) >= w.size {
				w.lowest, w.to = w.lowest[:w.size], w.lowest[w.size-1]
			}
		}
	}
	return page, more
}

// widen prepares a second attempt if an intersection or exclusion has left less than a page in
// the window. The share that was left predicts the size; with none left, all ids are collected.
func (w *window) widen(found *idSet, pageSize int) bool {
	if w == nil || w.to == "" {
		return false
	}
	left := upTo(found.list, w.to) - upTo(found.list, w.from)
	if left <= 0 || left >= pageSize {
		return false
	}
	*w = window{idRange: idRange{from: w.from}, size: 2 * w.size * (pageSize/left + 1), threshold: w.threshold}
	return true
}
