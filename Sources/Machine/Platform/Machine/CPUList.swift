// Parses and formats the kernel's notations for sets of CPUs or memory nodes: lists ("0-3,8") and masks
// ("00000000,0000010f").

/// Lists of CPU or memory node numbers as text.
package enum CPUList {
    /// The largest accepted number. A list may have at most `largest + 1` entries. The largest CPU number of Linux is
    /// 8191.
    static let largest = 65_535

    /// The numbers of a list such as `0-3,8`, in the given order and with repetitions. `place` names the text in
    /// errors.
    package static func parse(_ text: String, at place: String) throws(InputError) -> [Int] {
        func refuse() -> InputError {
            let shown = text.utf8.count <= 200 ? text : text.prefix(100) + "…"
            return InputError(at: place, found: "\"\(shown)\"", expected: "CPU numbers and ranges such as 0-3,8")
        }
        var numbers: [Int] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            // A single number is both the first and the last of its range.
            let ends = part.split(separator: "-", omittingEmptySubsequences: false)
            guard ends.count <= 2, let first = number(ends[0]), let last = number(ends[ends.count - 1]), first <= last
            else { throw refuse() }
            numbers.append(contentsOf: first...last)
            // Limits the length, because repeated ranges could otherwise fill the memory.
            if numbers.count > largest + 1 { throw refuse() }
        }
        return numbers
    }

    /// Numbers as a list in the given order, with consecutive ones as ranges: [0, 1, 2, 3, 8] gives `0-3,8`.
    package static func format(_ numbers: some Collection<Int>) -> String {
        var ranges: [ClosedRange<Int>] = []
        for number in numbers {
            if let last = ranges.last, last.upperBound + 1 == number {
                ranges[ranges.count - 1] = last.lowerBound...number
            } else {
                ranges.append(number...number)
            }
        }
        return ranges.map { $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound)" }
            .joined(separator: ",")
    }

    /// Parses a mask of 32-bit hexadecimal words. The last word holds the numbers 0 to 31. Returns nil if `text` is not
    /// a mask.
    static func parseMask(_ text: String) -> Set<Int>? {
        var numbers: Set<Int> = []
        for (index, part) in text.split(separator: ",", omittingEmptySubsequences: false).reversed().enumerated() {
            guard let word = UInt32(part, radix: 16), 32 * index <= largest || word == 0 else { return nil }
            for bit in 0..<32 where word & (1 << bit) != 0 { numbers.insert(32 * index + bit) }
        }
        return numbers
    }

    /// A number written with digits only; nil if `text` is something else or exceeds `largest`.
    static func number(_ text: Substring, upTo largest: Int = largest) -> Int? {
        guard !text.isEmpty, text.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
            let value = Int(text), value <= largest
        else { return nil }
        return value
    }
}
