// Decides how many threads read data and evaluate models.

internal import Glibc
package import Platform
package import Training

extension Topology {
    /// How many threads read these files: one for each MiB of text. Streams count as large. `inMemory` gives the
    /// size of the data that are not in a file.
    package func threads(reading paths: [String?], inMemory: (String) -> Int? = { _ in nil }) -> Int {
        let mebibyte = 0x1p20
        let assumedStreamBytes = 0x1p24
        let assumedCompressionRatio = 6.0
        let bytes = paths.compactMap(\.self).map { path -> Double in
            var file = stat()
            guard path != "-" else { return assumedStreamBytes }
            guard unsafe stat(path, &file) == 0 else { return Double(inMemory(path) ?? 0) }
            guard file.st_mode & S_IFMT == S_IFREG else { return assumedStreamBytes }
            let isCompressed = [".gz", ".bz2", ".xz", ".zst", ".zip", ".npz"].contains(where: path.hasSuffix)
            return Double(file.st_size) * (isCompressed ? assumedCompressionRatio : 1)
        }
        return threads(wanted: (bytes.max() ?? 0) / mebibyte)
    }

    /// How many threads share a pass over the rows of `problem`. Each gets about half a millisecond of work.
    package func threads(evaluating problem: any MinibatchProblem) -> Int {
        let overheadPerRow = 100.0
        let operationsPerThread = 4e6
        return threads(
            wanted: Double(problem.rowCount) * (overheadPerRow + problem.operationsPerRow) / operationsPerThread)
    }

    private func threads(wanted: Double) -> Int {
        let withoutOverflow = Int(min(1e6, wanted).rounded(.up))
        return max(1, min(affordableHelperCount, withoutOverflow))
    }
}
