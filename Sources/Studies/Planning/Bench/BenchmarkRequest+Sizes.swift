// Chooses the vector sizes for all benchmarks. As in nccl-tests, `-b`, `-e` and `-f` give a range of sizes.

import Benchmarks
import Platform
import Reporting

extension BenchmarkRequest {
    var hasSizeRange: Bool { smallestBytes != nil || largestBytes != nil || sizeFactor != nil }
    /// The sizes in ascending order; nil if they are a range. Without a subject, range or file, a default list applies.
    var listedSizes: [Int]? {
        let usesDefaultList = givenSubject == nil && !hasSizeRange && inputNames.isEmpty
        return givenSizes != nil || usesDefaultList ? Set(sizes).sorted() : nil
    }
    /// Whether the request has a list of sizes, or an end of a range.
    var hasSizes: Bool { smallestBytes != nil || hasLargestSize }
    var hasLargestSize: Bool { largestBytes != nil || listedSizes != nil }

    /// The listed sizes, or those of the range, rounded down to whole floats. `smallest` and `largest` are the range's
    /// defaults. Sizes below `least` become `least`.
    func sweptSizes(least: Int = 0, smallest: Int = 4, largest: Int) throws(InputError) -> [Int] {
        if let listedSizes { return listedSizes }
        let first = smallestBytes ?? smallest
        let last = largestBytes ?? largest
        let factor = sizeFactor ?? 4
        guard first <= last else {
            throw InputError(
                at: "-e", found: Quantity.bytes(last), expected: "at least \(Quantity.bytes(first)), the smallest size")
        }
        guard factor >= 2 else { throw InputError(at: "-f", found: "\(factor)", expected: "at least 2") }
        // A range that begins at 0 continues with 1.
        return sequence(first: first) { max($0.multiplied(by: factor), 1) }.prefix { $0 <= last }
            .map { max($0 / 4 * 4, least) }.distinct
    }

    /// Throws if the request has sizes, although the input `name` has its own.
    func refuseSizes(besides name: String) throws(InputError) {
        let given = [("-b", smallestBytes), ("-e", largestBytes), ("-f", sizeFactor), ("sizes", givenSizes?.first)]
        guard let (option, _) = given.first(where: { $0.1 != nil }) else { return }
        throw InputError(at: option, "cannot be used with \(name), whose tensors have their own sizes")
    }

    /// Even the fewest iterations take up to 40 ns for each byte of the largest size, with allocation and checks.
    private static func seconds(bytes: Int, contestants: Int) -> Double { 40e-9 * Double(bytes) * Double(contestants) }

    /// The sizes that `contestants` can all get through within the time limit, unless the request names the largest.
    /// The first size is always kept.
    func sizesInTime(_ sizes: [Int], contestants: Int) -> [Int] {
        guard !hasLargestSize, let maxSeconds else { return sizes }
        return sizes.filter { $0 == sizes[0] || Self.seconds(bytes: $0, contestants: contestants) <= maxSeconds }
    }

    /// A note if the first round, which always runs, may take much longer than the time limit.
    func notesOnTime(bytes: Int, contestants: Int) -> [String] {
        let seconds = Self.seconds(bytes: bytes, contestants: contestants)
        guard let maxSeconds, seconds > 1.5 * maxSeconds else { return [] }
        return ["one round on \(Quantity.bytes(bytes)) may take \(Quantity.seconds(seconds)), more than --max-seconds"]
    }

    /// The note that the default sizes were cut to `sizes`.
    static func note(onEndOf sizes: [Int]) -> String {
        "the sizes end at \(Quantity.bytes(sizes[sizes.count - 1])), to save time and memory; -e sets the largest size"
    }
}
