// Saves the records of an experiment while it runs, so that they survive the process. The main thread uses this code.

package import Measurement
internal import Platform
package import Reporting

/// A file that is replaced atomically with all records so far.
package final class RecordFile {
    private let path: String
    private let environment: RunEnvironment
    private let arrange: (_ series: [[RunRecord]]) -> RunRecords
    private let started = monotonicNanoseconds()
    private var savingNanoseconds: UInt64 = 0
    /// Called with the first error of `saveIfCheap`. Later writes are still attempted.
    package var onFailure: ((any Error) -> Void)?

    /// `arrange` converts the records of all series into the content of the file.
    package init(_ path: String, _ environment: RunEnvironment, arrange: @escaping ([[RunRecord]]) -> RunRecords) {
        self.path = path
        self.environment = environment
        self.arrange = arrange
    }

    func save(_ series: [[RunRecord]]) throws { try arrange(series).write(environment, to: path) }

    /// Saves all records, unless saving has already taken more than 0.5 s plus a tenth of the elapsed time. In that
    /// case it does nothing and returns false.
    func saveIfCheap(_ series: @autoclosure () -> [[RunRecord]]) -> Bool {
        let now = monotonicNanoseconds()
        let allowedNanoseconds = 500_000_000 + (now - started) / 10
        guard savingNanoseconds <= allowedNanoseconds else { return false }
        do { try save(series()) } catch { onFailure.take()?(error) }
        savingNanoseconds += monotonicNanoseconds() - now
        return true
    }
}
