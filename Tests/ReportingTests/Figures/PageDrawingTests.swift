import Testing

@testable import Reporting

/// Tests the drawings of an HTML page.
@Suite struct PageDrawingTests {
    @Test(arguments: 0..<5, [false, true])
    func `a page defines the shape of every marker`(dash: Int, isUpperBound: Bool) {
        var curve = CurveLook(color: 0, dash: dash).curve("a", [Figure.Point(1, 1)], style: .points)
        curve.isUpperBound = isUpperBound
        // gnuplot numbers its point types from 1, and their shapes from 0.
        #expect(PageDrawing.shapes.contains("id=\"gpPt\(curve.marker.gnuplot - 1)\""))
    }
}
