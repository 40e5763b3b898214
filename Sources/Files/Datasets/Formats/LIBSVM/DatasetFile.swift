// Loads a data set from text or from its binary cache. The reading thread uses this code.

internal import Glibc
package import Platform

/// A file of LIBSVM text, plain or compressed, or standard input, with an optional cache.
public struct DatasetFile: Sendable {
    /// Whether to use a binary cache, and where it is stored.
    public enum Cache: Sendable, Equatable {
        /// The text is parsed each time, and no cache is read or written.
        case none
        /// `FILE.csr` next to the source.
        case besideSource
        /// The cache is the file at this path.
        case at(String)
    }

    /// A data set, and how it was loaded.
    package struct Loaded: Sendable {
        package let dataset: SparseDataset
        /// The size of the uncompressed text in bytes.
        package let textBytes: Int
        /// Seconds spent on reading the text, or on loading the cache.
        package let seconds: Double
        package let isFromCache: Bool
        /// Why the cache next to the source could not be written; nil if it was written or is not used.
        package let cacheFailure: String?
        /// The number of libffm fields with which the rows were read; nil if they have no fields.
        package var fieldCount: Int?
    }

    /// The path, or `-` for standard input.
    public let path: String
    let cache: Cache
    /// Whether features count from 0 even if the file has no feature 0. If true, the cache is neither read nor written,
    /// because it does not store this setting.
    let countsFromZero: Bool
    /// The label file for a SciPy sparse matrix, which stores no labels.
    let labels: String?
    /// For rows in libffm's format `FIELD:INDEX:VALUE`: the number of fields that get features of their own. By
    /// default, it is derived from the rows.
    package var fieldCount: Int?

    /// Names a file without reading it. `labels` is the label file of a SciPy sparse matrix, which stores no labels.
    public init(_ path: String, cache: Cache = .none, countsFromZero: Bool = false, labels: String? = nil) {
        self.labels = labels
        self.path = path
        self.cache = cache
        self.countsFromZero = countsFromZero
    }

    /// Loads the rows with all workers of the team.
    ///
    /// With a cache: loads it if the size and the modification time of the source are unchanged; otherwise reads the
    /// source and writes the cache. If a cache next to the source cannot be written, the rows are returned all the
    /// same, and `cacheFailure` has the reason.
    ///
    /// If the data are already open, pass them as `input`. They are read from there, unless the cache is valid.
    ///
    /// Throws `InputError` as `LIBSVMReader.read` does, if the cache is damaged, or if the source of a cache is not a
    /// regular file. Throws `FileWriteError` if a cache at an explicit path cannot be written.
    package func load(team: WorkerTeam, from input: DataInput? = nil) throws -> Loaded {
        let start = monotonicNanoseconds()
        func loaded(
            _ rows: ParsedRows, seconds: Double? = nil, isFromCache: Bool = false, cacheFailure: String? = nil
        ) -> Loaded {
            Loaded(
                dataset: rows.dataset, textBytes: rows.textBytes,
                seconds: seconds ?? Double(monotonicNanoseconds() - start) / 1e9, isFromCache: isFromCache,
                cacheFailure: cacheFailure, fieldCount: rows.fieldCount)
        }
        let cacheFile = try chosenCache()
        func read() throws(InputError) -> ParsedRows {
            var reader = LIBSVMReader(team: team)
            reader.countsFromZero = countsFromZero
            reader.labels = labels
            if let input { return try reader.read(input, fieldCount: fieldCount) }
            return try reader.read(DataInput(path, format: .libsvm), fieldCount: fieldCount)
        }
        guard let cacheFile else { return loaded(try read()) }
        let stamp = try TextFile(path).stamp
        if let result = try cacheFile.load(stamp: stamp, team: team) {
            return loaded(result, isFromCache: true)
        }
        // Checks a cache path from the user now, because reading the source may take a long time.
        if cache != .besideSource { try AtomicFile.check(cacheFile.path, option: "\(Setting.cache)") }
        let result = try read()
        let seconds = Double(monotonicNanoseconds() - start) / 1e9
        do {
            try cacheFile.write(result, stamp: stamp)
        } catch  where cache == .besideSource {
            return loaded(result, seconds: seconds, cacheFailure: "\(error)")
        }
        return loaded(result, seconds: seconds)
    }

    /// The cache to use; nil if there is none, or if the rows depend on more than the file. Throws for a pipe.
    private func chosenCache() throws(InputError) -> DatasetCache? {
        if cache == .none || countsFromZero || labels != nil || LentArrays.at(path) != nil { return nil }
        if !isRegularFile {
            throw InputError(
                at: .cache,
                found: path == "-" ? "standard input" : "\(path), which is not a regular file",
                expected: "a regular file, so that the cache can detect changes")
        }
        let place = if case .at(let given) = cache { given } else { path + ".csr" }
        return DatasetCache(path: place, source: path, fieldCount: fieldCount)
    }

    /// Whether the path is a regular file. This does not open it, because opening a pipe would wait for a writer. A
    /// missing file or a directory counts as regular, so that opening it later reports the error.
    private var isRegularFile: Bool {
        // These paths may refer to a different file on the next run, so they cannot be cached.
        if ["-", "/dev/stdin"].contains(path) || ["/dev/fd/", "/proc/self/fd/"].contains(where: path.hasPrefix) {
            return false
        }
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return true }
        return [S_IFREG, S_IFDIR].contains(status.st_mode & S_IFMT)
    }
}
