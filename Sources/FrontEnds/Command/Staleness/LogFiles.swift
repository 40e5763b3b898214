// Finds and reads the files of `staleness --log`. Runs on the main thread.

import Datasets
import FoundationEssentials
import Measurement
import Platform

/// The logs of one run of another program.
struct LogFiles {
    let paths: [String]
    /// What results call the run: the file or folder that the user has named, or what stands for several.
    let name: String

    /// `text` has a path in each line. A folder stands for its CSV files, which may be compressed.
    init(named text: String) throws(InputError) {
        let named = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        var paths: [String] = []
        for path in named { paths += try Self.files(in: path) ?? [path] }
        var seen: Set<String> = []
        if let repeated = paths.first(where: { !seen.insert($0).inserted }) {
            throw InputError(at: repeated, found: "the same log twice", expected: "each file once")
        }
        self.paths = paths
        let commonStart = named.reduce(named[0]) { String(zip($0, $1).prefix { $0 == $1 }.map(\.0)) }
        let isTelling = !commonStart.isEmpty && !commonStart.hasSuffix("/")
        name = named.count == 1 ? named[0] : isTelling ? commonStart + "*" : "\(named[0]) and \(named.count - 1) more"
    }

    /// Nil unless `folder` is a folder.
    private static func files(in folder: String) throws(InputError) -> [String]? {
        guard folder != "-", !folder.isEmpty, let names = try? FileManager.default.contentsOfDirectory(atPath: folder)
        else { return nil }
        let logs = names.filter { !$0.hasPrefix(".") && $0.split(separator: ".").dropFirst().contains("csv") }
        if logs.isEmpty { throw InputError(at: folder, found: "a directory without CSV files", expected: "logs") }
        return logs.sorted().map { folder + (folder.hasSuffix("/") ? "" : "/") + $0 }
    }

    /// Reads the files one after the other, so that only one text is in memory.
    func staleness(encoding: String?, notes: inout [String]) throws(InputError) -> (StalenessSummary, hasShares: Bool) {
        var log = StalenessLog()
        for path in paths {
            let file = try TextFile.decoded(
                path, encoding: encoding, expected: StalenessLog.expected, atMost: StalenessLog.mostBytes)
            try log.add(file.bytes, name: file.name, notes: &notes)
        }
        let hasShares = log.hasShares
        return (try log.summary(name: name == "-" ? "standard input" : name, notes: &notes), hasShares)
    }
}
