/// A binary heap of ranks and the times at which they continue. Each rank is in it at most once.
package struct ReadyQueue {
    package struct Entry {
        package let time: Double
        package let rank: Int

        package init(time: Double, rank: Int) {
            self.time = time
            self.rank = rank
        }

        package static func < (a: Entry, b: Entry) -> Bool { a.time != b.time ? a.time < b.time : a.rank < b.rank }
    }

    private var entries: [Entry] = []

    /// A queue with all of the ranks `0..<ranks`, at time 0.
    package init(ranks: Int) {
        entries = (0..<ranks).map { Entry(time: 0, rank: $0) }
    }

    /// The rank that continues first.
    package var first: Entry? { entries.first }

    package mutating func push(_ entry: Entry) {
        entries.append(entry)
        rise(entry, from: entries.count - 1)
    }

    /// Moves a rank in the queue to an earlier time. This takes a linear search.
    package mutating func decreaseKey(_ rank: Int, to time: Double) {
        guard let place = entries.firstIndex(where: { $0.rank == rank }) else { return }
        rise(Entry(time: time, rank: rank), from: place)
    }

    /// Inserts `entry` at `hole` or at one of its ancestors, whichever keeps the heap ordered.
    private mutating func rise(_ entry: Entry, from hole: Int) {
        var hole = hole
        while hole > 0 {
            let parent = (hole - 1) / 2
            guard entry < entries[parent] else { break }
            entries[hole] = entries[parent]
            hole = parent
        }
        entries[hole] = entry
    }

    /// Removes and returns the rank that continues first; at equal times, the lowest rank.
    package mutating func popFirst() -> Entry? {
        guard let first = entries.first else { return nil }
        let last = entries.removeLast()
        if !entries.isEmpty { sink(last) }
        return first
    }

    /// Puts `entry` into the vacant root, and moves it down until the heap is ordered.
    private mutating func sink(_ entry: Entry) {
        var hole = 0
        while true {
            var child = 2 * hole + 1
            guard child < entries.count else { break }
            if child + 1 < entries.count, entries[child + 1] < entries[child] { child += 1 }
            guard entries[child] < entry else { break }
            entries[hole] = entries[child]
            hole = child
        }
        entries[hole] = entry
    }
}
