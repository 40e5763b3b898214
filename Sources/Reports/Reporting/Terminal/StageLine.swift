// Shows the progress of a long stage, such as reading. Only the thread that runs the command uses this code.

package import Platform

/// A progress line for the stages that a `StageClock` times. It is erased whenever the stage changes.
package final class StageLine {
    /// Progress appears only after a stage has lasted this long. For shorter stages the line would only flicker.
    private static let longSeconds = 0.3
    private var line: ProgressLine

    init(_ line: consuming ProgressLine) { self.line = line }

    /// From now on, the stages of `clock` show their progress, if standard error is a terminal.
    package static func follow(_ clock: StageClock) {
        clock.observer = StageLine(ProgressLine(isQuiet: false)).show
    }

    func show(_ progress: StageClock.Progress?) {
        guard let progress else { return line.clear() }
        guard progress.seconds >= Self.longSeconds else { return }
        line.show(Self.text(of: progress))
    }

    private static func text(of progress: StageClock.Progress) -> String {
        let name = progress.stage.words
        guard let share = progress.share else { return "\(name)  \(Quantity.seconds(progress.seconds)) so far" }
        return ProgressLine.text(ProgressLine.State(label: name, fraction: share), elapsed: progress.seconds)
    }
}
